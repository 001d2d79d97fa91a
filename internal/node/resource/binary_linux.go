package resource

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/selinux"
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
	if b.In != nil && b.In.Layers != nil {
		return b.stamp(path, e, b.installFromLayers(p, path))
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
		large := bufio.NewWriterSize(struct{ io.Writer }{w}, 2<<20) // large writes cost the kernel less
		err := b.copyChecked(large, unpacked)
		if err == nil {
			err = large.Flush()
		}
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

// copyChecked is like copy, for bytes whose blob or layer has just been checked. It compares only their number.
// If the disk damages a blob afterwards, the checksum of its zstd frame fails.
func (b binary) copyChecked(w io.Writer, r io.Reader) error {
	size, err := io.Copy(w, io.LimitReader(r, b.Size+1))
	if err == nil && size != b.Size {
		return exit.Errorf(exit.Failed, "an executable of %d bytes, expected %d", size, b.Size).WithKind(errWrongBytes)
	}
	return err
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

// backupPath returns where a replaced executable is kept until the next complete state, because a revert no longer has
// its blob. Two names of one file, such as containerd and ctr, are kept separately.
func backupPath(m machine.Machine, path, sum string) string {
	return m.Path(layout.Home, "aside", sum+"-"+filepath.Base(path))
}

// backUp keeps the executable of ours that is about to be replaced.
func (b binary) backUp(p *Pass, e *inventory.Entry) error {
	path := p.Path(b.Path)
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case e == nil || e.Stamp == nil || *e.Stamp != files.StampOf(info) || e.SHA256 == b.SHA256:
		return nil // somebody else's, or changed: nothing to go back to
	}
	to := backupPath(p.Machine, b.Path, e.SHA256)
	if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	err = os.Link(path, to)
	switch {
	case err == nil, errors.Is(err, fs.ErrExist):
		return durable.SyncDir(filepath.Dir(to))
	case !errors.Is(err, unix.EXDEV):
		return err
	}
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	return files.Replace(to, b.Mode, b.user(p), func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	})
}

// restoreBackup moves the kept executable back to path, and reports whether there was one.
func (b binary) restoreBackup(p *Pass, path string) (bool, error) {
	f, err := os.Open(backupPath(p.Machine, b.Path, b.SHA256))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = errors.Join(b.place(p, f, path, b.copy), f.Close())
	if errors.Is(err, errWrongBytes) {
		return false, os.Remove(backupPath(p.Machine, b.Path, b.SHA256)) // damaged: it comes from where it came from before
	}
	return err == nil, err
}

// DeleteBinaryBackups deletes the replaced executables that were kept for a revert. Call it after a complete state was
// converged.
func DeleteBinaryBackups(m machine.Machine) error {
	return rmtree.RemoveAll(m.Path(layout.Home, "aside"))
}

// installFromImage hard-links or copies the executable from its unpacked image to path. If the file was modified, it
// extracts it again from the layer, and repairs the image too.
func (b binary) installFromImage(ctx context.Context, p *Pass, path string) error {
	layers, err := containerd.Layers(p.Machine, p.resources[node.KindImage.ID(b.In.Ref)].Image)
	if err != nil {
		return fmt.Errorf("image %s: %w", b.In.Ref, err)
	}
	client, err := containerd.Dial(p.Machine)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, l := range layers {
		dir, err := client.LayerDir(ctx, l.Chain)
		if err != nil {
			return fmt.Errorf("image %s: %w", b.In.Ref, err)
		}
		dir = p.Path(dir)
		from, err := openIn(dir, b.In.Path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		transfer := b.copy
		if slices.Contains(p.unpacked, l.Chain) {
			transfer = b.copyChecked
		}
		err = errors.Join(b.place(p, from, path, transfer), from.Close())
		if !errors.Is(err, errWrongBytes) {
			return err
		}
		p.Emit(event.Event{
			Kind: event.Warning, Subject: string(node.KindImage.ID(b.In.Ref)),
			Message: b.In.Path + " was changed: it is made anew",
		})
		if err := b.extractFromStore(p, l.Digest, path); err != nil {
			return fmt.Errorf("image %s is damaged on this machine (%w): remove it with `ctr -n k8s.io images rm --sync %s` and apply again",
				b.In.Ref, err, b.In.Ref)
		}
		return b.repairImageFile(p, path, filepath.Join(dir, b.In.Path))
	}
	return fmt.Errorf("image %s holds no %s: build the bundle again", b.In.Ref, b.In.Path)
}

// openIn opens a regular file below dir, which nothing in dir can lead out of.
func openIn(dir, path string) (*os.File, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	name := strings.TrimPrefix(path, "/")
	info, err := root.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no file", filepath.Join(dir, path))
	}
	return root.Open(name)
}

// place gives the open file, if transfer accepts its bytes, the name path, which until then stays as it is.
func (b binary) place(p *Pass, from *os.File, path string, transfer func(io.Writer, io.Reader) error) (err error) {
	if err := durable.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	tmp := files.TempPath(path)
	if err := machine.Ignore(fs.ErrNotExist, os.Remove(tmp)); err != nil {
		return err
	}
	if selinux.IsEnabled(p.Machine) { // a hard link would share the label of containerd's store
		return files.Replace(path, b.Mode, b.user(p), func(w io.Writer) error { return transfer(w, from) })
	}
	// The open file, not its name, which may be another file's by now.
	err = unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(int(from.Fd())), unix.AT_FDCWD, tmp,
		unix.AT_SYMLINK_FOLLOW)
	if errors.Is(err, unix.EXDEV) || errors.Is(err, unix.EPERM) {
		return files.Replace(path, b.Mode, b.user(p), func(w io.Writer) error { return transfer(w, from) })
	}
	if err != nil {
		return fmt.Errorf("link %s to %s: %w", from.Name(), tmp, err)
	}
	defer func() { err = errors.Join(err, machine.Ignore(fs.ErrNotExist, os.Remove(tmp))) }()
	if err := transfer(io.Discard, from); err != nil {
		return err
	}
	if err := files.SetAttributes(tmp, b.Mode, b.user(p), b.user(p)); err != nil { // syncs the content, too
		return err
	}
	return durable.Rename(tmp, path)
}

// installFromLayers makes path out of the last of the layers that has the executable. They must have been sent.
func (b binary) installFromLayers(p *Pass, path string) error {
	for _, layer := range slices.Backward(b.In.Layers) {
		f, err := p.Blobs().Open(layer.Digest)
		if err != nil {
			return err
		}
		err = b.extract(p, f, layer.Digest, path)
		if closeErr := f.Close(); !errors.Is(err, io.EOF) {
			return errors.Join(err, closeErr)
		}
	}
	return fmt.Errorf("image %s holds no %s: build the bundle again", b.In.Ref, b.In.Path)
}

// extractFromStore makes path out of a layer in containerd's content store.
func (b binary) extractFromStore(p *Pass, layer, path string) error {
	f, err := os.Open(containerd.ContentPath(p.Machine, layer))
	if err != nil {
		return err
	}
	defer f.Close()
	return b.extract(p, f, layer, path)
}

// extract makes path out of the layer f. The error is [io.EOF] if that lacks the executable.
func (b binary) extract(p *Pass, f io.Reader, layer, path string) error {
	unpacked, err := blob.Decompress(f, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	if err != nil {
		return err
	}
	defer unpacked.Close()
	inside := tar.NewReader(unpacked)
	for {
		header, err := inside.Next()
		if err != nil {
			return fmt.Errorf("look for %s in layer %s: %w", b.In.Path, layer, err)
		}
		if filepath.Join("/", header.Name) == b.In.Path {
			return files.Replace(path, b.Mode, b.user(p), func(w io.Writer) error { return b.copy(w, inside) })
		}
	}
}

// repairImageFile replaces the damaged file at place in the image with the one at path.
func (b binary) repairImageFile(p *Pass, path, place string) error {
	p.imageRepair.Lock()
	defer p.imageRepair.Unlock()
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(b.place(p, f, place, b.copy), f.Close())
}
