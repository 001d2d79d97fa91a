package archive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"
)

func glance(whole []byte) (Manifest, string, error) {
	return ReadManifest("a", int64(len(whole)), func(offset, length int64) ([]byte, error) {
		return whole[offset:min(offset+length, int64(len(whole)))], nil
	})
}

// TestGlance: the beginning and the end say what Open does, and what was cut off or never was an archive is known by them.
func TestGlance(t *testing.T) {
	_, recipient := identity(t)
	path := write(t, contents(t, recipient))
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	m, sum, err := glance(whole)
	if err != nil || len(sum) != 64 {
		t.Fatal(sum, err)
	}
	if diff := cmp.Diff(open(t, path).Manifest(), m); diff != "" {
		t.Error(diff)
	}
	var damaged *DamagedError
	for name, content := range map[string][]byte{
		"empty": nil, "cut off": whole[:len(whole)-512], "half": whole[:len(whole)/2/512*512], "odd": whole[:1000], "zeroes": make([]byte, 1<<16),
		"another manifest": append(bytes.Repeat([]byte{'x'}, 2048), whole[2048:]...),
	} {
		if _, _, err := glance(content); !errors.As(err, &damaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEtcdsFilesAreNotCalledDamaged(t *testing.T) {
	folder := t.TempDir()
	database := filepath.Join(folder, "db")
	db, err := bolt.Open(database, 0o600, nil)
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{folder: "is a folder", database: "is a database of etcd"} {
		if _, err := Open(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", path, err, want)
		}
	}
}
