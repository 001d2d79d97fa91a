package resource

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// accessList is the file [access.ListPath]. Its content is merged into the machine's list. So a state that is out of
// date, as in a revert, takes no revocation back.
type accessList struct{ file }

func (a accessList) diff(_ context.Context, p *Pass) (*node.Change, error) {
	found, err := apiaccess.Read(p.Machine)
	wanted, wantedErr := apiaccess.Decode(p.Machine, a.Content)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &node.Change{Action: node.Create}, nil
	case err != nil:
		return &node.Change{Action: node.Update, Reason: err.Error()}, nil
	case errors.Is(wantedErr, access.ErrOtherCA): // the machine gets the keys first
		return &node.Change{Action: node.Update, Reason: "the CA changes"}, nil
	case wantedErr != nil:
		return nil, wantedErr
	case !found.Covers(wanted, time.Now()):
		return &node.Change{Action: node.Update, Reason: "it lacks entries"}, nil
	}
	return nil, nil
}

func (a accessList) apply(_ context.Context, p *Pass) error {
	if err := apiaccess.Store(p.Machine, a.Content); err != nil {
		return err
	}
	return apiaccess.Enforce(p.Machine)
}

// adminConf is the administrator's kubeconfig. After a revocation each control plane issues its own, which is no
// difference.
type adminConf struct{ file }

func (a adminConf) diff(ctx context.Context, p *Pass) (*node.Change, error) {
	c, err := a.file.diff(ctx, p)
	if c != nil && c.Reason == "" && apiaccess.HasReissuedAdmin(p.Machine, a.Content) {
		return nil, nil
	}
	return c, err
}

// rotated is a certificate and key that the kubelet rotates. Its path is a symbolic link, which the kubelet points to
// each new file. The resource's content is only the seed.
type rotated struct{ file }

func (r rotated) diff(_ context.Context, p *Pass) (*node.Change, error) {
	path := p.Path(r.Path)
	found, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &node.Change{Action: node.Create, After: p.showWanted(r.File)}, nil
	}
	if err != nil {
		return nil, err
	}
	change := &node.Change{Action: node.Update, Before: p.RedactFound(r.File, found), After: p.showWanted(r.File)}
	if _, err := os.Readlink(path); err != nil {
		change.Reason = "the kubelet can only rotate a symbolic link"
		return change, nil
	}
	if bytes.Equal(found, r.Content) || pki.IsRotationOf(found, r.Content, r.Renewal.CA, time.Now()) {
		return nil, nil
	}
	change.Reason = "the certificate is expired, overdue, damaged, for other names or from another CA"
	return change, nil
}

func (r rotated) apply(_ context.Context, p *Pass) error {
	return files.SeedKubeletCertificate(p.Path(r.Path), r.Content)
}
