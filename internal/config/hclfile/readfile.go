package hclfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// maxFile bounds every file that is read, which also bounds how deep the parser can nest.
const maxFile = 256 << 10

// ReadFile returns the content of the file at path. It fails unless that is a regular file of at most 256 KiB.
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

// Reason returns the message of err without the operation and path of an [fs.PathError], so that the caller can name
// the path as the user wrote it.
func Reason(err error) string {
	var pe *fs.PathError
	if errors.As(err, &pe) {
		return pe.Err.Error()
	}
	return err.Error()
}

// ReadSecretFile is like [ReadFile], but fails if the file's mode gives its group or others any access.
func ReadSecretFile(path string) ([]byte, error) {
	content, err := ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s. Expected a file that your user can read; a relative path is taken from the cluster file's folder", Reason(err))
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return nil, fmt.Errorf("its mode is %04o, so others than you may read it. Set it right: chmod 600 %s", mode, path)
	}
	return content, nil
}
