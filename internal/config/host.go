package config

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/secret"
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
	// Unset is its source "env:NAME", if that is not set and the command does not need all secrets. Content is then missing.
	Unset string
}

// The modes of a file whose entry names none.
const (
	publicHostFileMode  = 0o644
	privateHostFileMode = 0o600 // if its content is sensitive, or comes from a file that not every user may read
)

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
	entries, positions, secrecy := s.SecretObject("files")
	if secrecy.IsWhollySensitive() {
		d.Errorf(s.At("files"), "Sensitive paths", "Plans show the paths of files, so only their contents can be sensitive. "+
			"To name files after the keys of a sensitive map, loop over nonsensitive(keys(…)).")
		return files
	}
	for _, path := range slices.Sorted(maps.Keys(entries)) {
		at := positions.At(path)
		at.End = at.Start // the snippet then has only the first line
		if problem := d.hostPathRefusal(path); problem != "" {
			d.Errorf(at, "Protected path", "%s", problem)
		} else if f, problem := d.readHostFile(s, entries[path], secrecy.Of(path)); problem != "" {
			d.Errorf(at, "Bad file", "%s: %s.", path, problem)
		} else {
			files[path] = f
		}
	}
	return files
}

// readHostFile reads one entry of the files attribute: { source or content, mode }. A text is short for content if it has
// a line break, and otherwise for source.
func (d *draft) readHostFile(s hclfile.Section, entry any, secrecy hclfile.Secrecy) (f HostFile, problem string) {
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
	f.Content = []byte(content)
	isPrivate := secrecy.IsPrivate()
	if hasSource {
		name, err := s.Source(source)
		switch {
		case err != nil:
		case !secret.IsEnv(name):
			f.Content, err = hclfile.ReadFile(name)
		case secret.Exists(name) || d.opts.readsSecrets() || secrecy.IsSensitive():
			f.Content, err = secret.Read(name)
		default:
			f.Unset = name
		}
		if err != nil && secrecy.IsSensitive() {
			err = errors.New("the sensitive value names no readable file")
		}
		if err != nil && secret.IsEnv(name) && !secrecy.IsSensitive() {
			return f, "its source cannot be read: " + name + ": " + err.Error()
		}
		if err != nil {
			return f, "its source cannot be read: " + hclfile.Reason(err) + `. For a text of one line, write { content = "TEXT" }`
		}
		isPrivate = secret.IsEnv(name) || hclfile.IsPrivateFile(name)
	}
	f.Mode = publicHostFileMode
	if isPrivate || secrecy.IsSensitive() {
		f.Mode = privateHostFileMode
	}
	if text, ok := texts["mode"]; ok {
		mode, err := strconv.ParseUint(text, 8, 9)
		if err != nil {
			return f, `mode must be octal, such as "0644"`
		}
		if mode&0o002 != 0 {
			return f, `mode lets every user of the machine change a file of root's. Use one such as "0644" or "0755"`
		}
		if mode&0o004 != 0 && secrecy.IsSensitive() {
			return f, "mode lets every user of the machine read a sensitive value. Remove mode, or write nonsensitive(…) around the content"
		}
		f.Mode = uint32(mode)
	}
	return f, ""
}

// hosts notes that there are host blocks, and none of their settings.
func (w writer) hosts(c *Cluster) {
	if c.HostsInstalled || len(c.Hosts) > 0 {
		w.block("host").boolean("installed", true)
	}
}

// The limits of inotify that Slipway sets on nodes. A host block may raise them.
const (
	InotifyInstances = 8192
	InotifyWatches   = 524288
)

// sysctlRefusal returns why a host block cannot set the kernel parameter to value, or "" if it can.
func (d *draft) sysctlRefusal(key, value string) string {
	const network, balancer, kubelet = "the cluster's network needs", "the load balancer needs", "the kubelet sets"
	fixed := map[string][2]string{
		"net.ipv4.ip_forward": {network, "1"}, "net.ipv4.conf.all.forwarding": {network, "1"},
		"net.ipv4.conf.default.forwarding":   {network, "1"},
		"net.bridge.bridge-nf-call-iptables": {network, "1"}, "net.bridge.bridge-nf-call-ip6tables": {network, "1"},
		"net.ipv4.ip_nonlocal_bind": {balancer, "1"}, "net.ipv6.ip_nonlocal_bind": {balancer, "1"},
		"vm.overcommit_memory": {kubelet, "1"}, "vm.panic_on_oom": {kubelet, "0"},
		"kernel.panic": {kubelet, "10"}, "kernel.panic_on_oops": {kubelet, "1"},
		"kernel.keys.root_maxkeys": {kubelet, "1000000"}, "kernel.keys.root_maxbytes": {kubelet, "25000000"},
		"kernel.modules_disabled": {"to load modules, Slipway needs", "0"},
	}
	if d.Network.HasIPv6() {
		for _, conf := range []string{"net.ipv6.conf.all.", "net.ipv6.conf.default."} {
			fixed[conf+"forwarding"], fixed[conf+"disable_ipv6"] = [2]string{network, "1"}, [2]string{network, "0"}
		}
	}
	if f, ok := fixed[key]; ok && value != f[1] {
		return fmt.Sprintf("%s cannot be %s: %s %s. Remove it.", key, value, f[0], f[1])
	}
	conntrack, _ := d.KubeProxy.For(Node{})["conntrack"].(map[string]any)
	field := map[string]string{
		"max": "maxPerCore", "tcp_timeout_established": "tcpEstablishedTimeout", "tcp_timeout_close_wait": "tcpCloseWaitTimeout",
		"udp_timeout": "udpTimeout", "udp_timeout_stream": "udpStreamTimeout",
	}[strings.TrimPrefix(key, "net.netfilter.nf_conntrack_")]
	if v := conntrack[field]; v != nil && v != int64(0) && v != "0s" {
		return fmt.Sprintf("kube-proxy sets %s, because its config has conntrack.%s. Remove one of them.", key, field)
	}
	least, ok := map[string]int{"fs.inotify.max_user_instances": InotifyInstances,
		"fs.inotify.max_user_watches": InotifyWatches}[key]
	if n, err := strconv.Atoi(value); ok && (err != nil || n < least) {
		return fmt.Sprintf("%s cannot be %s: Slipway sets %d, for nodes with many pods. Raise it, or remove it.", key,
			value, least)
	}
	return ""
}

// hostPathRefusal returns why a host block cannot have a file at name, or "" if it can. It knows the paths that are the
// same on all machines. A plan refuses the other files that Slipway manages.
func (d *draft) hostPathRefusal(name string) string {
	if !path.IsAbs(name) || path.Clean(name) != name || name == "/" || !hclfile.Printable(name) {
		return fmt.Sprintf("%q is no clean absolute path, such as /etc/multipath.conf.", name)
	}
	if path.Dir(name) == layout.Manifests {
		return staticPodRefusal(path.Base(name))
	}
	const locksOut = "A mistake in it would lock Slipway out of all machines"
	if userLoginFile.MatchString(name) {
		return fmt.Sprintf("A host block cannot have %s. %s.", name, locksOut)
	}
	const own = "Slipway manages it"
	data := []string{d.Volumes.Directory}
	for _, n := range d.Nodes {
		data = append(data, n.Volumes)
		for _, dir := range []string{layout.Containerd, layout.Kubelet, layout.Etcd} {
			data = append(data, path.Join(d.DataDir(n), path.Base(dir)))
		}
	}
	if d.Network.HasOwnPlugin() {
		data = append(data, layout.PodNetworks)
	}
	// The kubelet only reads these.
	if strings.HasPrefix(name, layout.Kubelet+"/seccomp/") || name == layout.Kubelet+"/config.json" {
		return ""
	}
	for _, p := range []struct {
		why   string
		paths []string // a path also stands for all below it; a final * for any ending
	}{
		{"Use a component block for the files of the control plane, or " + layout.Manifests + " for a static pod",
			[]string{layout.Kubernetes}},
		{"Use the containerd and registry blocks", []string{
			layout.ContainerdConf, path.Dir(layout.ContainerdDropIns), layout.Registries, layout.Units + "/containerd.service*",
		}},
		{"Use the kubelet block", []string{layout.KubeletConfig, layout.Units + "/kubelet.service*"}},
		{own, append(data, layout.Kubelet, layout.Etcd, layout.Containerd, layout.Home+"*", layout.Settings,
			layout.PodLogs,
			layout.Units+"/slipway*", layout.Units+"/swap.d", "/etc/sysctl.d/99-zz-slipway.conf", "/etc/modules-load.d/slipway.conf")},
		{"Slipway edits it, or knows the machine by it", []string{"/etc/fstab", "/etc/machine-id"}},
		{locksOut + ". Set up logins with the tool that installs your machines", loginPaths()},
		{locksOut + ". Set up networks and firewalls with the tool that installs your machines", networkPaths()},
		{locksOut + ". Set up how they boot with the tool that installs your machines", bootPaths()},
		{"It does not last through a reboot. Use sysctls for kernel parameters",
			[]string{"/proc", "/sys", "/dev", "/run", "/var/run"}},
	} {
		for _, protected := range p.paths {
			prefix, anyEnding := strings.CutSuffix(protected, "*")
			isBelow := strings.HasPrefix(name+"/", prefix+"/") || anyEnding && strings.HasPrefix(name, prefix)
			if protected != "" && (isBelow || strings.HasPrefix(prefix, name+"/")) {
				return fmt.Sprintf("A host block cannot have %s. %s.", name, p.why)
			}
		}
	}
	return ""
}

// userLoginFile matches the files in a home directory that sshd reads, or that run before each of its commands.
var userLoginFile = regexp.MustCompile(`/\.(ssh/authorized_keys.*|ssh/rc|bashrc|zshenv|cshrc|tcshrc|config/fish/config\.fish)$`)

// loginPaths returns the paths that decide who logs in with SSH, and who becomes root. A final * stands for any ending.
func loginPaths() []string {
	return []string{
		"/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow", "/etc/shells", "/etc/nsswitch.conf", "/etc/ld.so.preload",
		"/etc/ssh/sshd*", "/etc/ssh/sshrc", "/etc/ssh/ssh_host_*", "/etc/ssh/authorized_keys*", "/etc/default/ssh", "/etc/sysconfig/sshd",
		layout.Units + "/ssh.*", layout.Units + "/ssh@*", layout.Units + "/sshd.*", layout.Units + "/sshd@*",
		"/etc/nologin", "/etc/hosts.allow", "/etc/hosts.deny", "/etc/pam.*", "/etc/security/access.*",
		"/usr/lib/systemd/system/ssh*", "/lib/systemd/system/ssh*", "/etc/crypto-policies/back-ends/opensshserver*",
		"/etc/authselect", "/etc/sudo*", "/etc/doas.*",
	}
}

// networkPaths returns the paths that give a machine its addresses, routes and firewall rules at boot. A final * stands for
// any ending. The general settings of NetworkManager and systemd-networkd are not among them: pod networks need those.
func networkPaths() []string {
	return []string{
		"/etc/network", "/etc/netplan", "/etc/systemd/network", "/etc/NetworkManager/system-connections",
		"/usr/lib/systemd/network", "/lib/systemd/network", "/usr/local/lib/systemd/network",
		"/etc/sysconfig/network", "/etc/sysconfig/network-scripts", "/etc/dhcp", "/etc/dhcpcd.conf",
		"/etc/nftables*", "/etc/sysconfig/nftables.conf", "/etc/iptables", "/etc/sysconfig/iptables*", "/etc/sysconfig/ip6tables*",
		"/etc/ufw", "/etc/default/ufw", "/etc/firewalld",
		layout.Units + "/networking.*", layout.Units + "/systemd-networkd.*", layout.Units + "/NetworkManager.*",
		layout.Units + "/nftables.*", layout.Units + "/firewalld.*", layout.Units + "/ufw.*",
	}
}

// bootPaths returns the paths that decide whether a machine boots. The trial of a host block cannot
// find a mistake in them. A final * stands for any ending.
func bootPaths() []string {
	return []string{
		"/boot", "/efi", "/etc/crypttab", "/sbin/init", "/usr/sbin/init",
		layout.Units + "/default.target*", layout.Units + "/sysinit.target*", layout.Units + "/basic.target*",
		layout.Units + "/local-fs.target*", layout.Units + "/multi-user.target*",
	}
}

// staticPodRefusal returns why a host block cannot have a static pod's manifest of that file name, or "" if it can.
func staticPodRefusal(file string) string {
	ownPods := []string{"etcd", layout.APIServer, layout.ControllerManager, layout.Scheduler, "haproxy", "keepalived"}
	for _, own := range ownPods {
		if strings.HasPrefix(file, own) {
			return fmt.Sprintf("Names that begin with %s are kept for Slipway's static pod. Rename the file and its pod.", own)
		}
	}
	return ""
}
