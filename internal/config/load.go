package config

import (
	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// LoadOptions are the options of [Load], [Read], [ReadStored] and [Complete].
type LoadOptions struct {
	// Vars are values of variables, as from --var name=value. They win over VarFiles, which win, the last
	// first, over SLIPWAY_VAR_name in the environment and over the variable's default.
	Vars map[string]string
	// VarFiles are paths of files of "name = value" lines (HCL, or JSON when the name ends in .json),
	// relative to the working directory.
	VarFiles []string
	// Minors are the minor versions of Kubernetes that the file may ask for; nil for all that this program knows.
	Minors kubeversion.List
	// NoSSH skips the checks of SSH keys, known_hosts and password files. Commands that run on a node, such as init and
	// join, set it because the operator's files are not there.
	NoSSH bool
	// Text is parsed in place of the file's content, unless it is nil.
	Text []byte
	// Growing accepts an even number of control planes, as a cluster has while they join one by one.
	Growing bool
	// StateDir and Bundle are absolute paths that override the file's, unless they are "".
	StateDir, Bundle string
	// Kubernetes is a supported version that overrides the file's, unless it is "".
	Kubernetes string

	stored bool // the text is not the operator's own
	// AllowUnsupported accepts a file with an unsupported version, if Kubernetes overrides that version.
	AllowUnsupported bool
}

// Load reads and validates the cluster file at path. It returns all diagnostics in the file's order, and a nil Cluster
// if any is an error. It changes nothing, and is safe for concurrent use.
//
// Load evaluates expressions, which can read files and the environment, so the file must be the operator's own. Use
// [ReadStored] for any other text.
func Load(path string, opts LoadOptions) (*Cluster, hcl.Diagnostics) {
	r := opts.reader(path)
	c := assemble(r, path, opts)
	diags := r.Diagnostics()
	if diags.HasErrors() {
		return nil, diags
	}
	return c, diags
}

// Read is like [Load], but returns the diagnostics as one error that prints with source snippets.
func Read(path string, opts LoadOptions) (*Cluster, error) {
	r := opts.reader(path)
	c := assemble(r, path, opts)
	if err := r.Err(); err != nil {
		return nil, err
	}
	return c, nil
}

func (o LoadOptions) reader(path string) *hclfile.Reader {
	return hclfile.New(path, fileType(), hclfile.Options{Vars: o.Vars, VarFiles: o.VarFiles, SkipFileChecks: o.NoSSH, Text: o.Text})
}
