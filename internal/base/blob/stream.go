package blob

import (
	"cmp"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/base/exit"
)

// maxWindow limits the zstd window, and so the decoder's memory, in bytes. Slipway's encoders use at most 16 MiB.
// Without a limit, a few bytes of input could demand half a GiB.
const maxWindow = 32 << 20

// Decompress returns a zstd decoder that reads from r, with its window limited to 32 MiB. The caller must close it.
func Decompress(r io.Reader, options ...zstd.DOption) (*zstd.Decoder, error) {
	return zstd.NewReader(r, append(options, zstd.WithDecoderMaxWindow(maxWindow))...)
}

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
	return Pipe(write, func(packed io.Reader) error {
		unpacked, err := Decompress(packed)
		if err != nil {
			return err
		}
		defer unpacked.Close()
		_, err = unpacked.WriteTo(to)
		return err
	})
}

// Pipe lets read consume what write produces. It returns the error of the one that has ended first.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		err := write(w)
		written <- err
		w.CloseWithError(err)
	}()
	err := read(r)
	select {
	case failed := <-written:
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
