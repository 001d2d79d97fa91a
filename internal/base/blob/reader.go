package blob

import (
	"errors"
	"fmt"
	"io"
	"os"

	digest "github.com/opencontainers/go-digest"
)

// ErrCorrupt matches the errors that [CorruptError] returns.
var ErrCorrupt = errors.New("corrupt")

// CorruptError returns the error about a blob whose bytes do not have the digest want. got is the digest that they
// have, or "" if it is unknown.
func CorruptError(want, got string) error {
	if got == "" {
		return fmt.Errorf("blob %s is %w", want, ErrCorrupt)
	}
	return fmt.Errorf("blob %s is %w: its bytes are %s", want, ErrCorrupt, got)
}

// reader checks a stored blob while it is read.
type reader struct {
	file     *os.File
	digest   string
	verifier digest.Verifier
	err      error
}

func (r *reader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.file.Read(p)
	_, _ = r.verifier.Write(p[:n]) // a hash never fails
	switch {
	case err == nil:
		return n, nil
	case err != io.EOF:
		r.err = fmt.Errorf("read blob %s: %w", r.digest, err)
	case r.verifier.Verified():
		r.err = io.EOF
	default:
		r.err = CorruptError(r.digest, "")
		if err := os.Remove(r.file.Name()); err != nil && !os.IsNotExist(err) {
			r.err = fmt.Errorf("%w, and %w", r.err, err)
		}
	}
	return n, r.err
}

func (r *reader) Close() error { return r.file.Close() }
