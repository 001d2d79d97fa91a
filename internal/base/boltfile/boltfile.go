// Package boltfile reads bbolt databases that may be damaged. etcd and containerd keep their data in such files.
package boltfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ErrInUse means that a program has the database open for writing.
var ErrInUse = errors.New("a program that runs has it open")

// DamagedError says why a file is no whole database.
type DamagedError struct{ Why string }

func (e *DamagedError) Error() string { return "it is damaged: " + e.Why }

// View calls read with the database at path, which it does not change. A file that makes bbolt fail, panic or fault is a
// [*DamagedError]. Other errors are [ErrInUse], those of opening the file, and those of read.
func View(path string, read func(*bbolt.Tx) error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped, and damaged pages point anywhere
	defer func() {
		if why := recover(); why != nil {
			err = &DamagedError{fmt.Sprint(why)}
		}
	}()
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		return &DamagedError{"the file is empty"}
	}
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: time.Nanosecond}) // 0 would wait for ever
	var unopened *fs.PathError
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return ErrInUse
	case errors.As(err, &unopened):
		return err
	case err != nil:
		return &DamagedError{err.Error()}
	}
	defer db.Close()
	if info, err = os.Stat(path); err != nil { // it may have grown before it was locked
		return err
	}
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return &DamagedError{fmt.Sprintf("the file has %d of %d bytes", info.Size(), tx.Size())}
		}
		return read(tx)
	})
}

// Check reads the whole database at path, and fails like [View]. bbolt has no checksums of data, so Check finds pages
// that are lost or misplaced, and no changed bytes within a value.
func Check(path string) error {
	return View(path, func(tx *bbolt.Tx) error {
		// bbolt's own check reads pages in a goroutine in which a panic ends the program. So they are read here first.
		if err := walk(tx.Cursor().Bucket()); err != nil {
			return err
		}
		var first error
		for err := range tx.Check() {
			if first == nil {
				first = &DamagedError{err.Error()}
			}
		}
		return first
	})
}

// walk visits all keys in b and below.
func walk(b *bbolt.Bucket) error {
	var last []byte
	return b.ForEach(func(key, value []byte) error {
		if last != nil && bytes.Compare(last, key) >= 0 {
			return &DamagedError{"its keys are out of order"}
		}
		if last = key; value != nil {
			return nil
		}
		if child := b.Bucket(key); child != nil {
			return walk(child)
		}
		return nil
	})
}

// window is how many bytes of values [Each] reads before it maps the file again.
const window = 32 << 20

// Each calls visit for the keys of a bucket in their order, and fails like [View]. The bucket must exist, and nothing may
// write to the file. The slices are valid only during the call. The process holds only a part of the file in memory.
func Each(path string, bucket []byte, visit func(key, value []byte) error) error {
	for from := []byte{}; from != nil; {
		err := View(path, func(tx *bbolt.Tx) error {
			cursor := tx.Bucket(bucket).Cursor()
			key, value := cursor.Seek(from)
			for read := 0; key != nil && read < window; key, value = cursor.Next() {
				if err := visit(key, value); err != nil {
					return err
				}
				read += len(key) + len(value)
			}
			if key != nil && bytes.Compare(key, from) <= 0 {
				return &DamagedError{"its keys are out of order"}
			}
			from = bytes.Clone(key)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
