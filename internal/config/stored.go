package config

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// maxStored is the size limit of a stored declaration, in bytes. A ConfigMap holds no more.
const maxStored = 1 << 20

// ReadStored parses and validates a declaration that [Write] made and that others may have changed, for example one
// from an archive or the API. It accepts only literal values of the settings that Write emits, and reads no file and no
// environment. It ignores opts.Vars, opts.VarFiles and opts.NoSSH. Errors call the text name, and never quote it.
func ReadStored(name string, text []byte, opts LoadOptions) (*Cluster, error) {
	if len(text) > maxStored {
		return nil, unusableError(name, []string{fmt.Sprintf("it is larger than %d KiB", maxStored>>10)}, false)
	}
	r := hclfile.NewData(name, text, fileType())
	c := assemble(r, name, opts.ofData())
	if diags := r.Diagnostics(); diags.HasErrors() {
		return nil, storedError(name, r, diags)
	}
	c.sources = nil // what is told of the cluster later does not quote the text either
	return c, nil
}

// Complete validates a cluster that was built in code, and returns a copy with the defaults filled in. The copy has
// only what [Write] emits, TrustedBundles, Files and Hosts. Errors use name as the file name and quote values, so untrusted values
// must have passed [ReadStored].
func Complete(name string, c *Cluster, opts LoadOptions) (*Cluster, error) {
	r := hclfile.NewData(name, Write(c), fileType())
	out := assemble(r, name, opts.ofData())
	if err := r.Err(); err != nil {
		return nil, err
	}
	out.TrustedBundles, out.Files, out.Hosts = c.TrustedBundles, c.Files, c.Hosts
	return out, nil
}

// ofData returns the options for a stored declaration: no variables, and no checks of files.
func (o LoadOptions) ofData() LoadOptions {
	o.Vars, o.VarFiles, o.NoSSH, o.stored = nil, nil, true, true
	return o
}

// unusableError returns the error about a stored declaration that cannot be read. It quotes nothing, because the text
// may be an attacker's. version says whether one of the problems is an unsupported version of Kubernetes.
func unusableError(name string, problems []string, version bool) error {
	shown := problems[:min(len(problems), mostProblems)]
	text := name + " cannot be used: " + strings.Join(shown, "; ")
	if more := len(problems) - len(shown); more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	if version {
		return exit.New(exit.Input, text,
			"use a slipway that makes clusters of that version; slipway restore makes it one of another: --kubernetes VERSION")
	}
	return exit.New(exit.Input, text, "use the slipway that wrote it, or one of the same time; if that cannot read it "+
		"either, somebody has changed it: find out who before you rely on what lies beside it")
}

// mostProblems is how many are told of: the rest would say no more.
const mostProblems = 5

// storedError keeps of each diagnostic the place and the headline. What HCL itself says may quote the text.
func storedError(name string, r *hclfile.Reader, diags hcl.Diagnostics) error {
	var problems []string
	version := false
	for _, d := range diags {
		what, ours := d.Extra.(hclfile.Headline)
		if !ours {
			what = "Not HCL"
		}
		version = version || strings.HasPrefix(string(what), string(unsupported))
		at := hclfile.Subject(d).Start
		problems = append(problems, fmt.Sprintf("line %d%s: %s", at.Line, r.SettingAt(at), what))
	}
	return unusableError(name, problems, version)
}
