// Package textfile reads the files that users write, as their editors and spreadsheets save them.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns content without its byte order mark, and as UTF-8 if that mark was one of UTF-16. It changes nothing else.
func Decode(content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	return text, err
}

// Read is [ReadBytes], followed by [Decode].
func Read(path string, limit int64) ([]byte, error) {
	content, err := ReadBytes(path, limit)
	if err != nil {
		return nil, err
	}
	return Decode(content)
}

// ReadBytes returns the content of the file at path. It fails unless that is a regular file of at most limit bytes.
func ReadBytes(path string, limit int64) ([]byte, error) {
	switch info, err := os.Stat(path); { // opening a pipe would wait for a writer
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, errors.New("is a folder, not a file")
	case !info.Mode().IsRegular():
		return nil, errors.New("is not a regular file")
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, limit+1))
	switch {
	case int64(len(content)) <= limit:
		return content, err
	case limit%(1<<20) == 0:
		return nil, fmt.Errorf("is larger than %d MiB", limit>>20)
	}
	return nil, fmt.Errorf("is larger than %d KiB", limit>>10)
}

// SplitPEM returns text with each PEM block on lines of its own. Files that were joined by cat can have byte order marks
// between the blocks, or no line break. Go's parser would skip those blocks.
func SplitPEM(text []byte) []byte {
	text = bytes.ReplaceAll(text, []byte("\ufeff"), nil)
	return bytes.ReplaceAll(text, []byte("-----BEGIN "), []byte("\n-----BEGIN "))
}
