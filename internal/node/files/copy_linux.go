package files

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
)

// Copy atomically replaces the file to with a copy of from, with the same mode, owner and modification time. A symbolic
// link is copied as a link.
func Copy(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return ReplaceLink(to, target)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is neither a file nor a link: move it away", from)
	}
	user, group := Owner(info)
	err = ReplaceIn(filepath.Dir(to), filepath.Base(to), uint32(info.Mode().Perm()), user, group, func(w io.Writer) error {
		r, err := os.Open(from)
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.Copy(w, r)
		return err
	})
	if err != nil {
		return err
	}
	return os.Chtimes(to, info.ModTime(), info.ModTime())
}
