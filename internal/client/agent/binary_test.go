package agent

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// A slipway for macOS or arm64 sends the program that it carries, and names it by the digest that machines will compute.
func TestCarriedProgram(t *testing.T) {
	const program = "the program for linux/amd64"
	packer, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	b, err := embeddedBinary(fstest.MapFS{EmbeddedPath: {Data: packer.EncodeAll([]byte(program), nil)}}, "/usr/local/bin/slipway")
	if err != nil {
		t.Fatal(err)
	}
	if digest, err := b.SHA256(); err != nil || digest != fmt.Sprintf("%x", sha256.Sum256([]byte(program))) {
		t.Errorf("digest %s, %v", digest, err)
	}
	packed, err := b.OpenGzip()
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	unpacked, err := gzip.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	if sent, err := io.ReadAll(unpacked); err != nil || string(sent) != program {
		t.Errorf("machines get %q, %v", sent, err)
	}
}

func TestNoCarriedProgram(t *testing.T) {
	if _, err := embeddedBinary(fstest.MapFS{}, "slipway"); err == nil || !strings.Contains(err.Error(), "Use one from a release") {
		t.Errorf("the error has no remedy: %v", err)
	}
}
