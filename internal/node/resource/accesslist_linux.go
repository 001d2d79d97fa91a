package resource

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/apiaccess"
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
