package blob

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// TestDecompressBoundsMemory: how much it takes to decompress is what the compressed bytes ask for.
func TestDecompressBoundsMemory(t *testing.T) {
	for window, want := range map[int]error{16 << 20: nil, 256 << 20: zstd.ErrWindowSizeExceeded} {
		var packed bytes.Buffer
		w, err := zstd.NewWriter(&packed, zstd.WithWindowSize(window))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(make([]byte, 20<<20)); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		r, err := Decompress(&packed)
		if err == nil {
			_, err = io.Copy(io.Discard, r)
			r.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("a window of %d MiB: %v, want %v", window>>20, err, want)
		}
	}
}
