package resource

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/selinux"
)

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
		err = errors.Join(b.place(p, from, path), from.Close())
		if !errors.Is(err, errWrongBytes) {
			return err
		}
		p.Emit(event.Event{
			Kind: event.Warning, Subject: string(node.KindImage.ID(b.In.Ref)),
			Message: b.In.Path + " was changed: it is made anew",
		})
		if err := b.extract(p, l.Digest, path); err != nil {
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

// place gives the open file, if its bytes are b's, the name path, which until then stays as it is.
func (b binary) place(p *Pass, from *os.File, path string) (err error) {
	if err := durable.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	tmp := files.TempPath(path)
	if err := machine.Ignore(fs.ErrNotExist, os.Remove(tmp)); err != nil {
		return err
	}
	if selinux.IsEnabled(p.Machine) { // a hard link would share the label of containerd's store
		return files.Replace(path, b.Mode, b.user(p), func(w io.Writer) error { return b.copy(w, from) })
	}
	// The open file, not its name, which may be another file's by now.
	err = unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(int(from.Fd())), unix.AT_FDCWD, tmp,
		unix.AT_SYMLINK_FOLLOW)
	if errors.Is(err, unix.EXDEV) || errors.Is(err, unix.EPERM) {
		return files.Replace(path, b.Mode, b.user(p), func(w io.Writer) error { return b.copy(w, from) })
	}
	if err != nil {
		return fmt.Errorf("link %s to %s: %w", from.Name(), tmp, err)
	}
	defer func() { err = errors.Join(err, machine.Ignore(fs.ErrNotExist, os.Remove(tmp))) }()
	if err := b.copy(io.Discard, from); err != nil {
		return err
	}
	if err := files.SetAttributes(tmp, b.Mode, b.user(p), b.user(p)); err != nil { // syncs the content, too
		return err
	}
	return durable.Rename(tmp, path)
}

// extract makes path out of a layer in containerd's content store.
func (b binary) extract(p *Pass, layer, path string) error {
	f, err := os.Open(containerd.ContentPath(p.Machine, layer))
	if err != nil {
		return err
	}
	defer f.Close()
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
	return errors.Join(b.place(p, f, place), f.Close())
}
