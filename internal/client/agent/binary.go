package agent

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/exit"
)

// Carried is the file, below internal/client/agent, from which a slipway for another system takes the machines' program. It is compressed with zstd.
const Carried = "program/slipway-linux-amd64.zst"

//go:embed program
var carried embed.FS

// Binary is the slipway executable for the machines.
type Binary struct {
	Path string // of the running executable, beside which bundles are looked for

	open     func() (io.ReadCloser, error)
	identity func() (identity, error) // reads all of it, once: many commands reach no machine
	packed   func() (io.ReadCloser, error)
}

type identity struct {
	digest string
	size   int64
}

// Open reads the executable.
func (b Binary) Open() (io.ReadCloser, error) { return b.open() }

// SHA256 is the executable's digest in hex.
func (b Binary) SHA256() (string, error) {
	is, err := b.identity()
	return is.digest, err
}

// Packed reads the executable as gzip compresses it, which unpacks it on every machine. A third of the bytes pass through the machines' sshd, which
// takes longer than gzip does.
func (b Binary) Packed() (io.ReadCloser, error) { return b.packed() }

// Known is an executable of which only the digest is here: it serves machines that have it.
func Known(digest string) Binary {
	missing := fmt.Errorf("no program with the digest %s is here", digest)
	return Binary{
		open:     func() (io.ReadCloser, error) { return nil, missing },
		identity: func() (identity, error) { return identity{digest: digest}, nil },
		packed:   func() (io.ReadCloser, error) { return nil, missing },
	}
}

// Self is the machines' executable: the running one if it is of their kind, or else the one that it carries.
func Self() (Binary, error) {
	exe, err := os.Executable()
	if err != nil {
		return Binary{}, fmt.Errorf("find the running executable: %w", err)
	}
	if runtime.GOOS == "linux" && runtime.GOARCH == "amd64" {
		return File(exe)
	}
	return carriedIn(carried, exe)
}

// File is the executable at path.
func File(path string) (Binary, error) {
	return opened(path, func() (io.ReadCloser, error) { return os.Open(path) })
}

// carriedIn is the executable that the one at exe carries in files.
func carriedIn(files fs.FS, exe string) (Binary, error) {
	b, err := opened(exe, func() (io.ReadCloser, error) {
		packed, err := files.Open(Carried)
		if err != nil {
			return nil, err
		}
		program, err := blob.Decompress(packed)
		if err != nil {
			return nil, err
		}
		return program.IOReadCloser(), nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return Binary{}, fmt.Errorf("this slipway cannot reach machines: it was compiled for %s/%s without the program for them. Use one from a release, or build one: go run ./cmd/release --help",
			runtime.GOOS, runtime.GOARCH)
	}
	return b, err
}

// opened is what open reads, once that is seen to work.
func opened(path string, open func() (io.ReadCloser, error)) (Binary, error) {
	f, err := open()
	if err != nil {
		return Binary{}, err
	}
	return Binary{
		Path: path, open: open,
		identity: sync.OnceValues(func() (identity, error) { return identify(path, open) }),
		packed:   packer(path, open),
	}, f.Close()
}

// packer compresses for the first machine while that one unpacks. Usually the others get the program from there. If they do not, it is compressed
// once more, and kept for all of them.
func packer(path string, open func() (io.ReadCloser, error)) func() (io.ReadCloser, error) {
	var asked atomic.Bool
	kept := sync.OnceValues(func() ([]byte, error) {
		var out bytes.Buffer
		err := pack(&out, path, open)
		return out.Bytes(), err
	})
	return func() (io.ReadCloser, error) {
		if asked.Swap(true) {
			packed, err := kept()
			return io.NopCloser(bytes.NewReader(packed)), err
		}
		r, w := io.Pipe()
		go func() {
			defer exit.OnPanic()
			w.CloseWithError(pack(w, path, open))
		}()
		return r, nil
	}
}

func pack(out io.Writer, path string, open func() (io.ReadCloser, error)) error {
	f, err := open()
	if err != nil {
		return err
	}
	defer f.Close()
	buffered := bufio.NewWriterSize(out, 256<<10) // gzip writes a few hundred bytes at a time
	w := gzip.NewWriter(buffered)
	_, err = io.Copy(w, f)
	if err = cmp.Or(err, w.Close(), buffered.Flush()); err != nil {
		return fmt.Errorf("compress %s: %w", path, err)
	}
	return nil
}

func identify(path string, open func() (io.ReadCloser, error)) (identity, error) {
	f, err := open()
	if err != nil {
		return identity{}, err
	}
	defer f.Close()
	h := sha256.New()
	size, err := io.Copy(h, f)
	if err != nil {
		return identity{}, fmt.Errorf("read %s: %w", path, err)
	}
	return identity{hex.EncodeToString(h.Sum(nil)), size}, nil
}

// Installed is where the executable lies on a machine that it was sent to.
func (b Binary) Installed() (string, error) {
	digest, err := b.SHA256()
	if err != nil {
		return "", err
	}
	return path.Join(Dir, "slipway-"+digest[:16]), nil
}
