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
	"github.com/slipway/slipway/internal/base/layout"
)

// EmbeddedPath is the path, relative to this package, of the zstd-compressed linux/amd64 binary that is embedded in builds
// of slipway for other platforms.
const EmbeddedPath = "program/slipway-linux-amd64.zst"

//go:embed program
var carried embed.FS

// Binary is the linux/amd64 slipway executable that is installed on machines.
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

// Open returns a reader of the executable. The caller must close it.
func (b Binary) Open() (io.ReadCloser, error) { return b.open() }

// SHA256 returns the digest of the executable in hex. The first call reads the whole file.
func (b Binary) SHA256() (string, error) {
	is, err := b.identity()
	return is.digest, err
}

// OpenGzip returns a reader of the gzip-compressed executable. The caller must close it. Compression saves two thirds
// of the bytes, and sshd is slower than gzip.
func (b Binary) OpenGzip() (io.ReadCloser, error) { return b.packed() }

// BinaryFromDigest returns a Binary that has a SHA-256 digest and no content. It works with machines that have the binary already.
// Installing it fails.
func BinaryFromDigest(digest string) Binary {
	missing := fmt.Errorf("no program with the digest %s is here", digest)
	return Binary{
		open:     func() (io.ReadCloser, error) { return nil, missing },
		identity: func() (identity, error) { return identity{digest: digest}, nil },
		packed:   func() (io.ReadCloser, error) { return nil, missing },
	}
}

// Self returns the executable to install on machines: the running one on linux/amd64, and the embedded one on other
// platforms. It fails if the build embeds none.
func Self() (Binary, error) {
	exe, err := os.Executable()
	if err != nil {
		return Binary{}, fmt.Errorf("find the running executable: %w", err)
	}
	if runtime.GOOS == "linux" && runtime.GOARCH == "amd64" {
		return BinaryFromFile(exe)
	}
	return embeddedBinary(carried, exe)
}

// BinaryFromFile returns the executable at path as a Binary. It fails if the file cannot be opened.
func BinaryFromFile(path string) (Binary, error) {
	return newBinary(path, func() (io.ReadCloser, error) { return os.Open(path) })
}

// embeddedBinary returns the executable at [EmbeddedPath] in files. exe is the path of the running executable.
func embeddedBinary(files fs.FS, exe string) (Binary, error) {
	b, err := newBinary(exe, func() (io.ReadCloser, error) {
		packed, err := files.Open(EmbeddedPath)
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

// newBinary returns the Binary whose content open reads. It fails if open does.
func newBinary(path string, open func() (io.ReadCloser, error)) (Binary, error) {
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

// packer returns the function behind [Binary.OpenGzip]. The first call compresses while the machine unpacks. The other
// machines usually get the binary from that one. If they do not, it is compressed once more and cached.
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

// InstallPath returns the path of the executable on a machine: in [layout.Agents], named after its digest.
func (b Binary) InstallPath() (string, error) {
	digest, err := b.SHA256()
	if err != nil {
		return "", err
	}
	return path.Join(layout.Agents, "slipway-"+digest[:16]), nil
}
