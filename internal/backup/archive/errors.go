package archive

import (
	"errors"
	"fmt"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// mostRecipients is how many are named in an error.
const mostRecipients = 10

// DamagedError is a file that is not what was written, or was never an archive.
type DamagedError struct {
	Path   string
	Reason string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("archive %s: %s", e.Path, e.Reason)
}

// ExitCode is for exit.Code.
func (*DamagedError) ExitCode() int { return exit.Input }

// Remedy says what to do.
func (e *DamagedError) Remedy() string {
	return "take another archive: nothing of a damaged one can be relied upon"
}

// ErrTooLarge matches the error about an archive whose snapshot is larger than the reader allows.
var ErrTooLarge = errors.New("the snapshot is too large")

// tooLargeError returns an [ErrTooLarge]. size and limit are in bytes.
func tooLargeError(path string, size, limit int64) error {
	return exit.Errorf(exit.Failed, "archive %s: its snapshot unpacks to %d MiB, and etcd's quota allows for %d MiB at most",
		path, size>>20, limit>>20).WithKind(ErrTooLarge)
}

// errFormat matches the error about an archive in a format that this program does not know.
var errFormat = errors.New("unknown format")

func formatError(format int) error {
	return exit.Errorf(exit.Input, "it is in format %d, and this slipway reads only format %d", format, FormatVersion).
		WithRemedy("use the slipway that wrote it, or take another archive").WithKind(errFormat)
}

// wrongKeyError returns the error about an archive that none of the given identities opens.
func wrongKeyError(path string, recipients []string, identities int) error {
	tried := "the identity that was given is none of them"
	if identities != 1 {
		tried = fmt.Sprintf("none of the %d identities that were given is among them", identities)
	}
	return exit.Errorf(exit.Input, "archive %s: its keys are sealed to %s: %s",
		path, strings.Join(sanitize.Lines(recipients, mostRecipients), ", "), tried).
		WithRemedy("give the identity of one of these recipients with --identity")
}

// RetiredKeyError returns the refusal of the named archive, which a retired key has signed.
func RetiredKeyError(name string) error {
	return exit.New(exit.Input,
		name+" is signed by a key that the cluster has retired. A thief of that key can forge an archive with any date",
		"use an archive from after the rotation. If nobody else could write to where this one lay, add --trust-retired-key")
}
