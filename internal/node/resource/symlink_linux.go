package resource

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
)

// linked reports whether f.Path is the link that f is.
func (f file) linked(p *Pass) (bool, error) {
	to, err := os.Readlink(p.Path(f.Path))
	if errors.Is(err, unix.EINVAL) || errors.Is(err, fs.ErrNotExist) { // EINVAL: it is no link
		return false, nil
	}
	return to == f.Link, err
}

func (f file) claimLink(p *Pass, e *inventory.Entry) error {
	same, err := f.linked(p)
	if same || err != nil {
		e.Created = same
		return err
	}
	return p.claimFile(f.Path, e, func() (bool, error) { return false, nil })
}

func (f file) diffLink(p *Pass) (*node.Change, error) {
	c := &node.Change{Action: node.Create, After: "a link to " + f.Link}
	info, err := os.Lstat(p.Path(f.Path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c, nil
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, errors.New("is a directory: move it away")
	}
	if same, err := f.linked(p); same || err != nil {
		return nil, err
	}
	c.Action, c.Before = node.Update, "a file"
	if to, err := os.Readlink(p.Path(f.Path)); err == nil {
		c.Before = "a link to " + to
	}
	return c, nil
}
