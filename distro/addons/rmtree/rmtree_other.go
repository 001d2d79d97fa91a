//go:build !linux

package rmtree

import "os"

// RemoveAll is [os.RemoveAll]. Machines run Linux, so here it only deletes the operator's temporary files.
func RemoveAll(path string) error { return os.RemoveAll(path) }
