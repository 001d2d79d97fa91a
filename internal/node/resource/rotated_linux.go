package resource

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/pki"
)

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
