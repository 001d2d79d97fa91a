// Package pipe joins functions that write a stream of bytes to those that pack, unpack, count or read it.
package pipe

import (
	"cmp"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/exit"
)

// Compress packs what write produces into to, with zstd. It prefers speed to size. The same input gives the same output.
func Compress(to io.Writer, write func(io.Writer) error) error {
	packer, err := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return err
	}
	err = write(packer)
	return cmp.Or(err, packer.Close())
}

// Unpack writes into to what write produces packed with zstd.
func Unpack(to io.Writer, write func(packed io.Writer) error) error {
	return Run(write, func(packed io.Reader) error {
		unpacked, err := blob.Decompress(packed)
		if err != nil {
			return err
		}
		defer unpacked.Close()
		_, err = unpacked.WriteTo(to)
		return err
	})
}

// Run lets read consume what write produces. It returns the error of the one that has ended first.
func Run(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	var failed error
	written := make(chan struct{})
	go func() {
		defer exit.OnPanic()
		failed = write(w)
		close(written)
		w.CloseWithError(failed)
	}()
	err := read(r)
	select {
	case <-written:
		return cmp.Or(failed, err)
	default:
		r.CloseWithError(errStopped)
		<-written
		return err
	}
}

var errStopped = errors.New("the reader has stopped")

// Counter returns a writer that only tells report how many bytes it has got so far. report may be nil.
func Counter(report func(bytes int64)) io.Writer {
	if report == nil {
		return io.Discard
	}
	return &counter{report: report}
}

type counter struct {
	bytes  int64
	report func(int64)
}

func (c *counter) Write(p []byte) (int, error) {
	c.bytes += int64(len(p))
	c.report(c.bytes)
	return len(p), nil
}

// Copier returns a function that writes what r has.
func Copier(r io.Reader) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return err
	}
}
