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
		return nil, &StoredError{name: name, problems: []string{fmt.Sprintf("it is larger than %d KiB", maxStored>>10)}}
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
// only what [Write] emits, and TrustedBundles. Errors use name as the file name and quote values, so untrusted values
// must have passed [ReadStored].
func Complete(name string, c *Cluster, opts LoadOptions) (*Cluster, error) {
	r := hclfile.NewData(name, Write(c), fileType())
	out := assemble(r, name, opts.ofData())
	if err := r.Err(); err != nil {
		return nil, err
	}
	out.TrustedBundles = c.TrustedBundles
	return out, nil
}

// ofData returns the options for a stored declaration: no variables, and no checks of files.
func (o LoadOptions) ofData() LoadOptions {
	o.Vars, o.VarFiles, o.NoSSH = nil, nil, true
	return o
}

// StoredError is a declaration that was kept somewhere and cannot be read. It says where and what is wrong, and quotes nothing: the text
// may be an attacker's, and the error may end where others read it.
type StoredError struct {
	name     string
	problems []string // never empty, in the order of the text
	version  bool     // one of them is that this program does not make the version
}

// mostProblems is how many are told of: the rest would say no more.
const mostProblems = 5

func (e *StoredError) Error() string {
	shown := e.problems[:min(len(e.problems), mostProblems)]
	text := e.name + " cannot be used: " + strings.Join(shown, "; ")
	if more := len(e.problems) - len(shown); more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return text
}

// ExitCode is for exit.Code.
func (*StoredError) ExitCode() int { return exit.Input }

// Remedy says what to do.
func (e *StoredError) Remedy() string {
	if e.version {
		return "use a slipway that makes clusters of that version; slipway restore makes it one of another: --kubernetes VERSION"
	}
	return "use the slipway that wrote it, or one of the same time; if that cannot read it either, somebody has changed it: find out who before you rely on what lies beside it"
}

// storedError keeps of each diagnostic the place and the headline. What HCL itself says may quote the text.
func storedError(name string, r *hclfile.Reader, diags hcl.Diagnostics) *StoredError {
	e := &StoredError{name: name}
	for _, d := range diags {
		what, ours := d.Extra.(hclfile.Headline)
		if !ours {
			what = "Not HCL"
		}
		e.version = e.version || strings.HasPrefix(string(what), string(unsupported))
		at := hclfile.Subject(d).Start
		e.problems = append(e.problems, fmt.Sprintf("line %d%s: %s", at.Line, r.SettingAt(at), what))
	}
	return e
}
