package config

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Host is a host block: kernel settings and files for machines. Only the operator's own file has any.
type Host struct {
	NodeGroup
	Sysctls map[string]string
	Modules []string            // sorted, with _ in place of -
	Files   map[string]HostFile // by absolute path on the machine
}

// HostFile is a file of a host block. It belongs to root.
type HostFile struct {
	Content []byte `json:"-"` // may be secret
	Mode    uint32
}

const defaultHostFileMode = 0o644

// HostOf merges the host blocks that apply to n. A later block overrides an earlier one.
func (c *Cluster) HostOf(n Node) Host {
	merged := Host{Sysctls: map[string]string{}, Files: map[string]HostFile{}}
	for _, h := range c.Hosts {
		if h.Selects(n) {
			maps.Copy(merged.Sysctls, h.Sysctls)
			maps.Copy(merged.Files, h.Files)
			merged.Modules = append(merged.Modules, h.Modules...)
		}
	}
	slices.Sort(merged.Modules)
	merged.Modules = slices.Compact(merged.Modules)
	return merged
}

// KeepsHosts reports whether machines keep what host blocks have given them, because c cannot know those blocks: it is
// a stored declaration, or was exported from one.
func (c *Cluster) KeepsHosts() bool { return len(c.Hosts) == 0 && (c.HostsInstalled || c.stored) }

func hostType() *hclfile.BlockType {
	return groupedType("host",
		operatorOnly("sysctls", cty.Map(cty.String)),
		operatorOnly("modules", cty.List(cty.String)),
		operatorOnly("files", cty.NilType),
		optional("installed", cty.Bool),
	)
}

// readHosts reads the host blocks. The nodes and the network must have been read.
func (d *draft) readHosts(top hclfile.Section) {
	d.stored = d.IsData()
	var installedAt hcl.Range
	d.readGroups(top, "host", func(g NodeGroup, s hclfile.Section) {
		if installed, _ := s.Bool("installed"); installed {
			d.HostsInstalled, installedAt = true, s.At("installed")
		}
		h := Host{NodeGroup: g, Sysctls: d.readSysctls(s), Modules: readModules(s), Files: d.readHostFiles(s)}
		if len(h.Sysctls)+len(h.Modules)+len(h.Files) > 0 {
			d.Hosts = append(d.Hosts, h)
		}
	})
	if d.HostsInstalled && len(d.Hosts) > 0 {
		d.Errorf(installedAt, "Installed and declared",
			"installed = true stands for host blocks that this file lacks. Declare all of them and remove it, or declare none.")
	}
}

var (
	sysctlKey  = regexp.MustCompile(`^[a-z0-9_]+(\.[A-Za-z0-9_@:-]+(/[A-Za-z0-9_@:-]+)*)+$`)
	moduleName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]*$`)
)

func (d *draft) readSysctls(s hclfile.Section) map[string]string {
	sysctls := map[string]string{}
	pairs, _ := s.Pairs("sysctls")
	for _, p := range pairs {
		value := strings.Join(strings.Fields(p.Value), " ")
		switch {
		case !sysctlKey.MatchString(p.Key):
			s.Errorf(p.At, "Bad sysctl",
				`%q is no kernel parameter: expected names joined by dots, such as "vm.max_map_count".`, p.Key)
		case value == "" || value == "true" || value == "false" || !hclfile.Printable(p.Value):
			s.Errorf(p.At, "Bad sysctl",
				"%s needs a value of one line, as sysctl prints it. Write 1 and 0 for true and false.", p.Key)
		default:
			if refusal := d.sysctlRefusal(p.Key, value); refusal != "" {
				s.Errorf(p.At, "Protected sysctl", "%s", refusal)
			}
		}
		sysctls[p.Key] = value
	}
	return sysctls
}

func readModules(s hclfile.Section) (modules []string) {
	items, _ := s.List("modules")
	for _, it := range items {
		if !moduleName.MatchString(it.Value) {
			s.Errorf(it.At, "Bad module",
				`%q is no name of a kernel module, such as "nvme_tcp". Its options go into a file in /etc/modprobe.d.`, it.Value)
		}
		modules = append(modules, strings.ReplaceAll(it.Value, "-", "_"))
	}
	slices.Sort(modules)
	return modules
}

// readHostFiles reads the files attribute, and the operator's files that it names. No error quotes a content.
func (d *draft) readHostFiles(s hclfile.Section) map[string]HostFile {
	files := map[string]HostFile{}
	entries, positions, _ := s.Object("files")
	for _, path := range slices.Sorted(maps.Keys(entries)) {
		at := positions.At(path)
		at.End = at.Start // the snippet then has only the first line
		if problem := d.hostPathRefusal(path); problem != "" {
			d.Errorf(at, "Protected path", "%s", problem)
		} else if f, problem := d.readHostFile(entries[path]); problem != "" {
			d.Errorf(at, "Bad file", "%s: %s.", path, problem)
		} else {
			files[path] = f
		}
	}
	return files
}

// readHostFile reads one entry of the files attribute: { source or content, mode }. A text is short for content if it has
// a line break, and otherwise for source.
func (d *draft) readHostFile(entry any) (f HostFile, problem string) {
	const form = `expected { source = "PATH" } or { content = "TEXT" }, with an optional mode = "0600"`
	fields, _ := entry.(map[string]any)
	if text, ok := entry.(string); ok && strings.Contains(text, "\n") {
		fields = map[string]any{"content": text}
	} else if ok {
		fields = map[string]any{"source": text}
	}
	texts := map[string]string{}
	for name, value := range fields {
		text, ok := value.(string)
		if !ok || name != "source" && name != "content" && name != "mode" {
			return f, form
		}
		texts[name] = text
	}
	source, hasSource := texts["source"]
	content, hasContent := texts["content"]
	if hasSource == hasContent {
		return f, form
	}
	f = HostFile{Content: []byte(content), Mode: defaultHostFileMode}
	if text, ok := texts["mode"]; ok {
		mode, err := strconv.ParseUint(text, 8, 9)
		if err != nil {
			return f, `mode must be octal, such as "0644"`
		}
		if mode&0o002 != 0 {
			return f, `mode lets every user of the machine change a file of root's. Use one such as "0644" or "0755"`
		}
		f.Mode = uint32(mode)
	}
	if !hasSource {
		return f, ""
	}
	name, err := d.Path(source)
	if err == nil {
		f.Content, err = hclfile.ReadFile(name)
	}
	if err != nil {
		return f, "its source cannot be read: " + hclfile.Reason(err) + `. For a text of one line, write { content = "TEXT" }`
	}
	return f, ""
}

// hosts notes that there are host blocks, and none of their settings.
func (w writer) hosts(c *Cluster) {
	if c.HostsInstalled || len(c.Hosts) > 0 {
		w.block("host").boolean("installed", true)
	}
}
