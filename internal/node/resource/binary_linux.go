package resource

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
)

type binary struct{ *node.Binary }

func (b binary) id() node.ResourceID { return node.KindBinary.ID(b.Path) }

func (b binary) diff(_ context.Context, p *Pass) (*node.Change, error) {
	want := "sha256:" + b.SHA256
	c := &node.Change{Action: node.Create, After: want, Blobs: node.Resource{Binary: b.Binary}.Blobs()}
	info, err := os.Lstat(p.Path(b.Path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c, nil
	case err != nil:
		return nil, err
	case b.Shared && !b.installed(p, info):
		return nil, nil
	}
	c.Action = node.Update
	if !info.Mode().IsRegular() {
		c.Before = "a " + info.Mode().Type().String() + " file"
		return c, nil
	}
	sum, err := b.digest(p, info)
	if err != nil {
		return nil, err
	}
	if sum != b.SHA256 {
		c.Before = "sha256:" + sum
		return c, nil
	}
	if is, want := files.AttributesOf(info), files.FormatAttributes(fs.FileMode(b.Mode), b.user(p), b.user(p)); is != want {
		return &node.Change{Action: node.Update, Reason: is + ", want " + want}, nil
	}
	return nil, nil
}

// installed reports whether the file is still the one that Slipway put there.
func (b binary) installed(p *Pass, info fs.FileInfo) bool {
	e := p.Inventory.Entry(b.id())
	return e != nil && e.Stamp != nil && *e.Stamp == files.StampOf(info)
}

// digest is the file's SHA-256 in hex, from the inventory where the file has not changed since.
func (b binary) digest(p *Pass, info fs.FileInfo) (string, error) {
	e, now := p.Inventory.Entry(b.id()), files.StampOf(info)
	if e != nil && e.Stamp != nil && *e.Stamp == now {
		return e.SHA256, nil
	}
	if e == nil && info.Size() != b.Size {
		return fmt.Sprintf("unknown, of %d bytes", info.Size()), nil
	}
	f, err := os.Open(p.Path(b.Path))
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", err
	}
	hex := hex.EncodeToString(sum.Sum(nil))
	if e != nil {
		e.SHA256, e.Stamp = hex, &now // kept if this pass belongs to a converge
	}
	return hex, nil
}

func (b binary) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	if b.Shared && p.Exists(b.Path) {
		e.Saved = true // in its place: without a copy to put back, releasing leaves it there
		return nil
	}
	return p.claimFile(b.Path, e, func() (bool, error) {
		info, err := os.Lstat(p.Path(b.Path))
		if err != nil {
			return false, err
		}
		sum, err := b.digest(p, info)
		return sum == b.SHA256, err
	})
}

// apply may run for several binaries at once: it reads of p only what nobody writes meanwhile.
func (b binary) apply(ctx context.Context, p *Pass) error {
	path := p.Path(b.Path)
	e := p.Inventory.Entry(b.id())
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		if sum, err := b.digest(p, info); err == nil && sum == b.SHA256 {
			return b.stamp(path, e, b.chmod(p, path))
		}
	}
	if err := b.backUp(p, e); err != nil {
		return err
	}
	if back, err := b.restoreBackup(p, path); back || err != nil {
		return b.stamp(path, e, err)
	}
	if b.In != nil {
		return b.stamp(path, e, b.installFromImage(ctx, p, path))
	}
	packed, err := p.Blobs().Open(b.Blob.Digest)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("blob %s has not been sent to this machine: apply again", b.Blob.Digest)
	}
	if err != nil {
		return err
	}
	defer packed.Close()
	return b.stamp(path, e, b.unpack(ctx, path, b.user(p), packed))
}

func (b binary) unpack(ctx context.Context, path string, user int, packed io.Reader) error {
	unpacked, err := blob.Decompress(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	if err != nil {
		return err
	}
	defer unpacked.Close()
	return files.Replace(path, b.Mode, user, func(w io.Writer) error {
		err := b.copy(w, unpacked)
		if errors.Is(err, errWrongBytes) {
			return fmt.Errorf("blob %s: %w: build the bundle again", b.Blob.Digest, err)
		}
		if err != nil {
			return fmt.Errorf("unpack blob %s: %w", b.Blob.Digest, err)
		}
		return ctx.Err()
	})
}

// errWrongBytes matches the error about an executable that is not the wanted one.
var errWrongBytes = errors.New("wrong executable")

// copy copies the executable from r to w, and tells at its end by errWrongBytes if it is not b's.
func (b binary) copy(w io.Writer, r io.Reader) error {
	sum := sha256.New()
	if _, err := io.CopyBuffer(io.MultiWriter(w, sum), io.LimitReader(r, b.Size+1), make([]byte, 256<<10)); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != b.SHA256 {
		return exit.Errorf(exit.Failed, "an executable with sha256 %s, expected %s", got, b.SHA256).WithKind(errWrongBytes)
	}
	return nil
}

// user is root; tests may run as anybody.
func (b binary) user(p *Pass) int {
	if p.Root != "" {
		return os.Getuid()
	}
	return 0
}

func (b binary) chmod(p *Pass, path string) error {
	return files.SetAttributes(path, b.Mode, b.user(p), b.user(p))
}

// stamp records the digest and the stamp of the file at path in e. If err is not nil, it only returns err.
func (b binary) stamp(path string, e *inventory.Entry, err error) error {
	if err != nil {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	now := files.StampOf(info)
	e.SHA256, e.Stamp = b.SHA256, &now
	return nil
}
