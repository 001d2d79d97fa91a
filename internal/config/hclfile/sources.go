package hclfile

import (
	"errors"
	"io/fs"
	"os"

	"github.com/hashicorp/hcl/v2"
)

// sources are the texts that were read, to show errors in.
type sources struct {
	byName map[string]*hcl.File
	order  map[string]int // by first use
}

func (s sources) add(name string, f *hcl.File) {
	if _, known := s.order[name]; !known {
		s.order[name] = len(s.order)
	}
	s.byName[name] = f
}

// maxFile bounds every file that is read, which also bounds how deep the parser can nest.
const maxFile = 256 << 10

// ReadFile reads a regular file of at most maxFile bytes: no device, no pipe, no endless stream.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, errors.New("is a folder, not a file")
	case !info.Mode().IsRegular():
		return nil, errors.New("is not a regular file")
	case info.Size() > maxFile:
		return nil, errors.New("is larger than 256 KiB")
	}
	return os.ReadFile(path)
}

// Reason strips the path from an error about it, since messages name the path as the user wrote it.
func Reason(err error) string {
	var pe *fs.PathError
	if errors.As(err, &pe) {
		return pe.Err.Error()
	}
	return err.Error()
}
