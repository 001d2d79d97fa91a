package blob

import (
	"io"

	"github.com/klauspost/compress/zstd"
)

// maxWindow limits the zstd window, and so the decoder's memory, in bytes. Slipway's encoders use at most 16 MiB.
// Without a limit, a few bytes of input could demand half a GiB.
const maxWindow = 32 << 20

// Decompress returns a zstd decoder that reads from r, with its window limited to 32 MiB. The caller must close it.
func Decompress(r io.Reader, options ...zstd.DOption) (*zstd.Decoder, error) {
	return zstd.NewReader(r, append(options, zstd.WithDecoderMaxWindow(maxWindow))...)
}
