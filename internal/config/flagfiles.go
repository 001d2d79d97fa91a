package config

import (
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// Installed stands in the files attribute for a file that the control planes have already. A stored declaration has it in
// place of every path.
const Installed = "(installed)"

// FlagFile is an entry of a component's files attribute: the operator's file for one flag.
type FlagFile struct {
	Path string // on the operator's machine; "" for [Installed]
	// File is empty for [Installed], and if [LoadOptions.NoSSH] is set and there is no such file. It is secret.
	File flagfile.File `json:"-"`
	At   hcl.Range     `json:"-"`
}

// HasFile reports whether the cluster file gives the flag of program a file.
func (c *Cluster) HasFile(program, flag string) bool {
	_, ok := c.Files[program][flag]
	return ok
}

// AddFile gives the flag of program a file.
func (c *Cluster) AddFile(program, flag string, f FlagFile) {
	if c.Files == nil {
		c.Files = map[string]map[string]FlagFile{}
	}
	if c.Files[program] == nil {
		c.Files[program] = map[string]FlagFile{}
	}
	c.Files[program][flag] = f
}

// readFlagFiles reads the files attribute of the component block of program, and the files that it names.
func (d *draft) readFlagFiles(s hclfile.Section, program string) {
	pairs, _ := s.Pairs("files")
	for _, p := range pairs {
		flag, known := strings.TrimPrefix(p.Key, "--"), flagfile.Flags(program)
		if !slices.Contains(known, flag) {
			why := hclfile.Suggest(flag, known)
			if refusal := kubeflags.Refusal(program, flag, ""); refusal != "" && why == "" {
				why = " " + refusal
			}
			d.Errorf(p.At, "Flag takes no file", "%s takes no file for %q.%s%s", program, flag, why,
				hclfile.ListValid("files", known))
			continue
		}
		f := FlagFile{At: p.At}
		if p.Value != Installed {
			var err error
			if f.Path, err = d.Path(p.Value); err != nil {
				d.Errorf(p.At, "Bad path", "Expected the path of a file, but %s.", err)
				continue
			}
			if _, missing := os.Stat(f.Path); missing == nil || !d.opts.NoSSH {
				f.File, err = flagfile.Read(program, flag, f.Path)
			}
			if err != nil {
				d.Errorf(p.At, "Unusable file", "%s: %s", p.Value, hclfile.EndSentence(err.Error()))
				continue
			}
		}
		d.AddFile(program, flag, f)
	}
}

// checkFlagFiles refuses files that contradict other settings.
func (d *draft) checkFlagFiles() {
	files := d.Files[layout.APIServer]
	conflict := func(flag string, with bool, detail string) {
		if f, ok := files[flag]; ok && with {
			d.Errorf(f.At, "Set twice", "%s", detail)
		}
	}
	conflict(flagfile.AuditWebhook, d.Audit.Webhook.URL != "",
		"The audit block has a webhook, too. Remove one of them.")
	conflict(flagfile.Admission, d.PodSecurity.IsSet() &&
		flagfile.Configures(files[flagfile.Admission].File.Content, flagfile.PodSecurityPlugin),
		"This file configures PodSecurity, and so does the pod_security block. Remove one of them.")
	for _, flag := range []string{flagfile.AuthorizationWebhook, flagfile.AuthorizationPolicy} {
		conflict(flag, d.HasFile(layout.APIServer, flagfile.Authorization),
			"authorization-config lists all authorizers. Remove one of the two.")
	}
	for _, p := range d.OIDC {
		conflict(flagfile.Authentication,
			strings.Contains(string(files[flagfile.Authentication].File.Content), " url: "+p.Issuer+"\n"),
			"This file has the issuer of the oidc block "+p.Name+". Remove one of them.")
	}
	for _, name := range []string{d.EndpointName, "kubernetes.default.svc." + d.Network.DNS} {
		if f := files[flagfile.SNI]; flagfile.ServesName(f.File.Content, name) {
			d.Errorf(f.At, "Certificate for the cluster's own name",
				"Nodes or pods reach the API as %s, and trust only the cluster's CA. Use another name for this certificate.", name)
		}
	}
}

// WriteWithPaths is like [Write], but names the files of flags and of registry passwords. The result is a cluster file for the
// operator, and no stored declaration.
func WriteWithPaths(c *Cluster) []byte { return render(c, true) }

// components adds the component blocks of the control plane's programs.
func (w writer) components(c *Cluster, withPaths bool) {
	for _, name := range slices.Sorted(slices.Values(componentNames())) {
		if len(c.Flags[name])+len(c.Files[name]) == 0 {
			continue
		}
		files := map[string]string{}
		for flag, f := range c.Files[name] {
			if files[flag] = Installed; withPaths && f.Path != "" {
				files[flag] = f.Path
			}
		}
		b := w.block("component", name)
		b.pairs("flags", c.Flags[name])
		b.pairs("files", files)
	}
}
