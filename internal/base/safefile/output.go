package safefile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
)

// Output is a kind of file that a command writes where the user says. It replaces only an empty file, or one of its own
// kind, so that a slip on the command line destroys nothing. No flag overrides that.
type Output struct {
	Name string // as in "it is no saved plan"
	// Is reports whether the content of a file, which is not empty, is of this kind.
	Is func(content *io.SectionReader) bool
	// MakesFolder is set if the command creates the file's folder.
	MakesFolder bool
}

// Check returns an error with the code [exit.Input] unless the output may be written to path. It follows links, and
// changes nothing. Call it before the work whose result is the output.
func (o Output) Check(path string) error {
	if err := o.CheckKind(path); err != nil {
		return err
	}
	real, _, err := SharedDestination(path)
	if err == nil {
		err = unix.Access(filepath.Dir(real), unix.W_OK)
	}
	if err == nil || (o.MakesFolder && errors.Is(err, fs.ErrNotExist)) {
		return nil
	}
	return exit.Errorf(exit.Input, "the %s cannot be written to %s: %w", o.Name, path, err)
}

// CheckKind is the part of [Output.Check] that judges what is at path now. That is enough for a file that is appended to.
func (o Output) CheckKind(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Readlink(path); err != nil {
			return nil
		}
		err = danglingError(path)
	case err != nil:
	case !info.Mode().IsRegular(): // to read a pipe or a terminal would block
		err = irregularError(path)
	case info.Size() > 0:
		err = o.checkContent(path, info.Size())
	}
	if err != nil {
		return exit.Wrap(err).WithCode(exit.Input)
	}
	return nil
}

func (o Output) checkContent(path string, size int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if o.Is(io.NewSectionReader(f, 0, size)) {
		return nil
	}
	return exit.New(exit.Input, path+" was not changed: it is no "+o.Name, "name another file, or move this one away")
}

// Write checks path, and then is like [WriteSecret]. With mode 0 it is like [Write].
func (o Output) Write(path string, text []byte, mode fs.FileMode) error {
	if err := o.Check(path); err != nil {
		return err
	}
	return write(path, text, mode, Destination)
}
