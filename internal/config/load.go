package config

import (
	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// LoadOptions is what Load takes beside the file.
type LoadOptions struct {
	// Vars are values of variables, as from --var name=value. They win over VarFiles, which win, the last
	// first, over SLIPWAY_VAR_name in the environment and over the variable's default.
	Vars map[string]string
	// VarFiles are paths of files of "name = value" lines (HCL, or JSON when the name ends in .json),
	// relative to the working directory.
	VarFiles []string
	// Minors are the minor versions of Kubernetes that the file may ask for; nil for all that this program knows.
	Minors kubeversion.List
	// NoSSH leaves keys, known_hosts and password files unread, for work on the machine itself
	// (init, join), where the operator's files are not.
	NoSSH bool
	// Text is what the file is going to hold, to check it before it is written; nil to read the file.
	Text []byte
	// Growing lets there be an even number of control planes: a cluster whose machines join one after the other has
	// two, or four, until the next has joined.
	Growing bool
	// StateDir and Bundle, absolute paths, take the place of what the file says; "" for the file's.
	StateDir, Bundle string
	// Kubernetes, one of the supported, takes the place of the version that the file says; "" for the file's.
	Kubernetes string
	// Past lets the file be of a version that is not supported any more, if Kubernetes takes its place.
	Past bool
}

// Load reads the cluster declared in the HCL file at path, which must be the operator's own: what it says is evaluated, and may
// read files and the environment. ReadStored reads what others may have written. Load reports every error that it finds, in the
// order of the file, and gives a Cluster only if there is none. The same inputs give an equal
// Cluster. It changes nothing; safe for concurrent use.
func Load(path string, opts LoadOptions) (*Cluster, hcl.Diagnostics) {
	r := opts.reader(path)
	c := assemble(r, path, opts)
	diags := r.Sorted()
	if diags.HasErrors() {
		return nil, diags
	}
	return c, diags
}

// Read is Load for a program that shows the errors to its user: the error is nil or an *hclfile.Error,
// which knows the sources and prints with snippets.
func Read(path string, opts LoadOptions) (*Cluster, error) {
	r := opts.reader(path)
	c := assemble(r, path, opts)
	if err := r.Err(); err != nil {
		return nil, err
	}
	return c, nil
}

func (o LoadOptions) reader(path string) *hclfile.Reader {
	return hclfile.New(path, fileType(), hclfile.Options{Vars: o.Vars, VarFiles: o.VarFiles, Unchecked: o.NoSSH, Text: o.Text})
}
