// Package archivetest creates untrustworthy archives for tests.
package archivetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Unsigned writes an unsigned copy (format 1) of the archive at path, as an attacker with write access to the store
// could, and returns the copy's path. If change is not nil, it edits the manifest. The copy's keys are unusable.
func Unsigned(t testing.TB, path string, change func(manifest map[string]any)) string {
	t.Helper()
	entries, err := entriesOf(path)
	if err != nil {
		t.Fatal(err)
	}
	var manifest map[string]any
	if err := json.Unmarshal(entries["manifest.json"], &manifest); err != nil {
		t.Fatal(err)
	}
	manifest["format"] = 1
	delete(manifest, "signer")
	delete(manifest, "sums")
	if change != nil {
		change(manifest)
	}
	if entries["manifest.json"], err = json.Marshal(manifest); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	put := func(name string, content []byte) error {
		h := &tar.Header{Name: name, Size: int64(len(content)), Mode: 0o600, ModTime: time.Unix(0, 0).UTC(), Format: tar.FormatGNU}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		_, err := w.Write(content)
		return errors.Join(err, w.Flush())
	}
	for _, name := range []string{"manifest.json", "cluster.hcl", "secrets.age", "snapshot.db.zst"} {
		if err := put(name, entries[name]); err != nil {
			t.Fatal(err)
		}
	}
	if err := put("sha256", fmt.Appendf(nil, "%x\n", sha256.Sum256(out.Bytes()))); err != nil {
		t.Fatal(err)
	}
	unsigned := filepath.Join(t.TempDir(), filepath.Base(path))
	if err := errors.Join(w.Close(), os.WriteFile(unsigned, out.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return unsigned
}

func entriesOf(path string) (map[string][]byte, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	out, files := map[string][]byte{}, tar.NewReader(bytes.NewReader(file))
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		if out[h.Name], err = io.ReadAll(files); err != nil {
			return nil, err
		}
	}
}
