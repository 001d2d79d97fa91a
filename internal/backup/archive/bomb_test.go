package archive

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/pipe"
)

// TestBomb: some KiB that unpack to far more than there is room for are refused before the first byte of it is written.
func TestBomb(t *testing.T) {
	key, recipient := identity(t)
	c := contents(t, recipient)
	c.Snapshot = func(w io.Writer, m *Manifest) error {
		const size = 300<<20 + sha256.Size
		plain := newDigest()
		err := pipe.Compress(w, pipe.Copier(io.TeeReader(io.LimitReader(zeros{}, size), plain)))
		m.Snapshot = Snapshot{Size: size, SHA256: plain.String()}
		return err
	}
	path := write(t, c)
	a := open(t, path)
	if a.Size() > 100<<10 {
		t.Fatalf("this is no bomb: it has %d bytes", a.Size())
	}
	if _, err := a.Unlock(key); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := a.ExtractSnapshot(filepath.Join(dir, "etcd.db"), 100<<20); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "unpacks to 300 MiB") {
		t.Errorf("got %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left, %v", left, err)
	}
	var out counter
	if err := a.WriteSnapshot(&out, 100<<20); !errors.Is(err, ErrTooLarge) || out > 0 {
		t.Errorf("%d bytes were written, %v", out, err)
	}
	if err := a.WriteSnapshot(&out, 300<<20+sha256.Size); err != nil || out != 300<<20+sha256.Size {
		t.Errorf("%d bytes were written, %v", out, err)
	}

	// One that says to be small ends where it said it would.
	liar := withSize(t, c, key, path, 100000032)
	out = 0
	if err := liar.WriteSnapshot(&out, 100<<20); err == nil || out > 100000032+1 {
		t.Errorf("%d bytes were written, %v", out, err)
	}
}

// withSize returns the unlocked archive at path, as a forger would write it to claim another size of its snapshot.
func withSize(t *testing.T, c Contents, key Identity, path string, size int64) *Archive {
	t.Helper()
	a := open(t, path)
	if _, err := a.Unlock(key); err != nil {
		t.Fatal(err)
	}
	m := a.Manifest()
	m.Snapshot.Size = size
	_, head, err := c.head(m, 0)
	if err != nil {
		t.Fatal(err)
	}
	liar, err := forged(t, path, func(body []byte) []byte {
		from, _ := entryAt(body, snapshotEntry+encrypted)
		return append(head, body[from:]...)
	})
	if err == nil {
		_, err = liar.Unlock(key)
	}
	if err != nil {
		t.Fatal(err)
	}
	return liar
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// TestSizesThatCannotBe: whoever works out how much room a snapshot takes must not come to less than nothing.
func TestSizesThatCannotBe(t *testing.T) {
	_, recipient := identity(t)
	whole := bytesOf(t, write(t, contents(t, recipient)))
	body := whole[:len(whole)-TrailerSize]
	for size, want := range map[string]string{"4611686018427387904": "expected 1 to", "-1": "expected 1 to", "0": "expected 1 to"} {
		text := bytes.Replace(body, []byte(`"size": 12320`), []byte(`"size": `+size), 1)
		manifest := text[block : block+bytes.IndexByte(text[block:], 0)]
		if _, err := decodeManifest(manifest); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", size, err)
		}
	}
	a := &Archive{path: "a", size: math.MaxInt64 / 2}
	var damaged *DamagedError
	if err := a.checkSize(Manifest{Snapshot: Snapshot{Size: 1 << 20}}); !errors.As(err, &damaged) {
		t.Errorf("a file that is much larger than what it holds: %v", err)
	}
}
