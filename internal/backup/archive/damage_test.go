package archive

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func bytesOf(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestEveryByteCounts: one bit anywhere, or an end that came too early or too late, and the archive does not open.
func TestEveryByteCounts(t *testing.T) {
	_, recipient := identity(t)
	whole := bytesOf(t, write(t, contents(t, recipient)))
	refused := func(what string, at int, b []byte) {
		t.Helper()
		_, err := read("a", bytes.NewReader(b), int64(len(b)))
		var damaged *DamagedError
		if !errors.As(err, &damaged) {
			t.Fatalf("%s at %d of %d: %v", what, at, len(whole), err)
		}
	}
	if _, err := read("a", bytes.NewReader(whole), int64(len(whole))); err != nil {
		t.Fatal(err)
	}
	for i := range whole {
		for _, bit := range []byte{0x01, 0x20, 0x80} {
			whole[i] ^= bit
			refused("flipped", i, whole)
			whole[i] ^= bit
		}
		refused("cut", i, whole[:i])
	}
	for _, more := range []int{1, block, 2 * block, TrailerSize} {
		refused("longer", len(whole)+more, append(bytes.Clone(whole), make([]byte, more)...))
	}
}

// resum puts the sum that belongs there behind a body.
func resum(t testing.TB, body []byte) []byte {
	t.Helper()
	sum, err := sumOf(bytes.NewReader(body), int64(len(body)))
	if err != nil {
		t.Fatal(err)
	}
	return append(bytes.Clone(body), trailer(sum)...)
}

// resigned is a body that says something else of itself, as long as it was, and is signed for it: anybody can, with a key of his own.
func resigned(body []byte, old, other string) []byte {
	body = bytes.Replace(body, []byte(old), []byte(other), 1)
	text := body[block : block+bytes.IndexByte(body[block:], 0)]
	from, _ := entryAt(body, signatureEntry)
	copy(body[from+block:], ed25519.Sign(signer(), text))
	return body
}

// TestSoundSumAndWrongContents: somebody who can compute a sum gets no further than to an error.
func TestSoundSumAndWrongContents(t *testing.T) {
	key, recipient := identity(t)
	c := contents(t, recipient)
	path := write(t, c)
	whole := bytesOf(t, path)
	body := whole[:len(whole)-TrailerSize]
	signatureAt, _ := entryAt(body, signatureEntry)
	specAt, _ := entryAt(body, specEntry+encrypted)
	untilSpec := body[:specAt]
	for name, c := range map[string]struct {
		body []byte
		want string
	}{
		"empty":          {nil, "holds no manifest.json"},
		"another order":  {append(bytes.Clone(header(specEntry, 0)), body...), "where manifest.json belongs"},
		"newer":          {bytes.Replace(body, []byte(`"format": 3`), []byte(`"format": 7`), 1), "it is in format 7"},
		"older":          {bytes.Replace(body, []byte(`"format": 3`), []byte(`"format": 1`), 1), "has fields that format 1 does not have"},
		"no signature":   {append(bytes.Clone(body[:signatureAt]), body[len(untilSpec):]...), "where signature belongs"},
		"unknown field":  {bytes.Replace(body, []byte(`"taken"`), []byte(`"tokan"`), 1), "tokan"},
		"missing field":  {bytes.Replace(body, []byte(`"name": "prod"`), []byte(`"name": ""    `), 1), "says no cluster.name"},
		"something more": {append(bytes.Clone(body), make([]byte, block)...), "does not end where"},
		"huge spec":      {append(bytes.Clone(untilSpec), header(specEntry+encrypted, 1<<40)...), "cluster.hcl.age has"},
	} {
		b := resum(t, c.body)
		if _, err := read("a", bytes.NewReader(b), int64(len(b))); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	b := resum(t, resigned(body, `"size": 12320`, `"size": 12321`))
	a, err := read("a", bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Unlock(key); err == nil || !strings.Contains(err.Error(), "tells of another backup") {
		t.Errorf("got %v, want that the two manifests differ", err)
	}
	a = withSize(t, c, key, path, 12321)
	to := filepath.Join(t.TempDir(), "etcd.db")
	if err := a.ExtractSnapshot(to, 1<<20); err == nil || !strings.Contains(err.Error(), "not the snapshot") {
		t.Errorf("a snapshot of another size: %v", err)
	}
	if _, err := os.Stat(to); !os.IsNotExist(err) {
		t.Errorf("something was extracted: %v", err)
	}
}

func FuzzOpen(f *testing.F) {
	key, recipient := identity(f)
	whole := bytesOf(f, write(f, contents(f, recipient)))
	f.Add(whole[:len(whole)-TrailerSize])
	f.Add([]byte{})
	f.Add(header(manifestEntry, 1<<50))
	f.Fuzz(func(t *testing.T, body []byte) {
		b := resum(t, body)
		a, err := read("a", bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return
		}
		// What opens must be told of truly, or not at all.
		if secrets, err := a.Unlock(key); err == nil && len(secrets) == 0 {
			t.Error("no keys, and no error")
		}
		var snapshot bytes.Buffer
		if err := a.WriteSnapshot(&snapshot, 1<<20); err == nil && int64(snapshot.Len()) != a.Manifest().Snapshot.Size {
			t.Error("another snapshot than the manifest tells of, and no error")
		}
	})
}
