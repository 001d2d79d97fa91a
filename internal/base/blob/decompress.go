package blob

import (
	"io"

	"github.com/klauspost/compress/zstd"
)

// mostWindow is how far back what is compressed may refer, which is how much memory it takes to read it. Slipway's own encoders ask for
// 16 MiB at most; without a limit a few bytes could ask for half a GiB.
const mostWindow = 32 << 20

// Decompress reads what was compressed with zstd. Close the decoder when done.
func Decompress(r io.Reader, options ...zstd.DOption) (*zstd.Decoder, error) {
	return zstd.NewReader(r, append(options, zstd.WithDecoderMaxWindow(mostWindow))...)
}
