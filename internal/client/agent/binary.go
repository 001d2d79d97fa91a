package agent

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"path"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
)

// Binary is the slipway executable that is installed on machines of one architecture.
type Binary struct {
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

// newBinary returns the Binary whose content open reads. It fails if open does.
func newBinary(path string, open func() (io.ReadCloser, error)) (Binary, error) {
	f, err := open()
	if err != nil {
		return Binary{}, err
	}
	return Binary{
		open:     open,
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
