package config

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// unsupported is the headline of the error about an unsupported Kubernetes version.
const unsupported hclfile.Headline = "Unsupported Kubernetes version"

func (d *draft) readVersion(s hclfile.Section) {
	v, ok := s.Text("kubernetes")
	if !ok {
		return
	}
	if d.opts.AllowUnsupported && d.opts.Kubernetes != "" {
		d.Kubernetes = d.opts.Kubernetes
		return
	}
	known := d.opts.Minors
	if known.Accepts(v) {
		d.Kubernetes = cmp.Or(d.opts.Kubernetes, v)
		return
	}
	// A stored declaration may come from another Slipway, so its error names the versions, too.
	stored := unsupported + hclfile.Headline(", expected a patch release of "+known.String())
	d.Report(s.At("kubernetes"), string(unsupported), stored, "Slipway accepts any patch release of %s, and this is %q. %s", known, v, known.Hint(v))
}

// WriteVersion sets the Kubernetes version in the cluster file on disk, and keeps the rest of the file. It fails if the
// version there is an expression and not a quoted version. It does not change c.
func (c *Cluster) WriteVersion(to string) error {
	at := c.Places.Kubernetes
	text, err := os.ReadFile(c.File)
	if err != nil {
		return err
	}
	if at.Filename != c.File || at.End.Byte > len(text) || at.Start.Byte > at.End.Byte {
		return fmt.Errorf("%s: the version is not where it was when the file was read", c.File)
	}
	was := text[at.Start.Byte:at.End.Byte]
	if v, err := strconv.Unquote(string(was)); err != nil || !kubeversion.Valid(v) {
		return fmt.Errorf("%s line %d: kubernetes = %s is computed: change what it is made of, so that it becomes %q", c.File, at.Start.Line, was, to)
	}
	return safefile.Edit(c.File, slices.Concat(text[:at.Start.Byte], []byte(`"`+to+`"`), text[at.End.Byte:]))
}
