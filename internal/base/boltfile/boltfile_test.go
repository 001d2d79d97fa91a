package boltfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
)

func TestCheck(t *testing.T) {
	for _, options := range []*bbolt.Options{{PageSize: 4096}, {PageSize: 4096, NoFreelistSync: true}} {
		path := filepath.Join(t.TempDir(), "db")
		if err := Check(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("no file: %v", err)
		}
		db, err := bbolt.Open(path, 0o600, options)
		if err != nil {
			t.Fatal(err)
		}
		err = db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucket([]byte("outer"))
			if err == nil {
				b, err = b.CreateBucket([]byte("inner"))
			}
			for i := 0; i < 500 && err == nil; i++ {
				err = b.Put(fmt.Append(nil, i), make([]byte, 100))
			}
			return err
		})
		if err := Check(path); !errors.Is(err, ErrInUse) {
			t.Errorf("while it is open: %v", err)
		}
		if err := errors.Join(err, db.Close(), Check(path)); err != nil {
			t.Fatal(err)
		}
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		overwritten := func(from, to int, with byte) []byte {
			return slices.Concat(whole[:from], bytes.Repeat([]byte{with}, to-from), whole[to:])
		}
		for name, content := range map[string][]byte{
			"empty":             nil,
			"truncated":         whole[:8*4096],
			"zeroed":            overwritten(0, len(whole), 0),
			"zeroed after head": overwritten(8192, len(whole), 0),
			"one page zeroed":   overwritten(10*4096, 11*4096, 0),
			"wild offsets":      overwritten(10*4096+16, 11*4096, 0x7f),
		} {
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := Check(path); !errors.As(err, new(*DamagedError)) {
				t.Errorf("%s: got %v, want damage", name, err)
			}
		}
	}
}
