// Package secret reads the operator's passwords, keys and tokens.
//
// The source of a secret is the path of a file, the path of a pipe, or "env:NAME" for a variable of the environment.
package secret

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/textfile"
)

const (
	// EnvPrefix begins a source that names a variable of the environment.
	EnvPrefix = "env:"
	maxSize   = 256 << 10
	// pipeTimeout leaves the pipe's writer time to ask for a passphrase. Without a writer, a named pipe blocks for ever.
	pipeTimeout = time.Minute
)

// pipes has a func() ([]byte, error) for each path of a pipe. A pipe can be read only once in the whole process.
var pipes sync.Map

// IsEnv reports whether source names a variable of the environment.
func IsEnv(source string) bool { return strings.HasPrefix(source, EnvPrefix) }

// Exists reports whether there is such a file or pipe, or whether that variable has a value.
func Exists(source string) bool {
	if name, is := strings.CutPrefix(source, EnvPrefix); is {
		return os.Getenv(name) != ""
	}
	_, err := os.Stat(source)
	return err == nil
}

// Read returns the secret that source names. It refuses a file or a pipe whose mode gives its group or others any access,
// and a secret of more than 256 KiB. A pipe is read once, and later calls return the same result.
//
// Errors never contain the secret, and the caller must name source in them. Read is safe for concurrent use.
func Read(source string) ([]byte, error) {
	if name, is := strings.CutPrefix(source, EnvPrefix); is {
		value := os.Getenv(name)
		if value == "" {
			return nil, errors.New("that variable of the environment is not set, or is empty")
		}
		return []byte(value), nil
	}
	info, err := os.Stat(source)
	if err != nil {
		return nil, withoutPath(err)
	}
	isPipe := info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
	// A pipe of the shell has no name that others could open, whatever its mode.
	isUnnamed := isPipe && (source == "/dev/stdin" || strings.HasPrefix(source, "/dev/fd/"))
	switch mode := info.Mode().Perm(); {
	case !isPipe && !info.Mode().IsRegular():
		return nil, errors.New("it is neither a file nor a pipe")
	case mode&0o077 != 0 && !isUnnamed:
		return nil, fmt.Errorf("its mode is %04o, so others than you may read it. Set it right: `chmod 600 %s`", mode, sanitize.ShellWord(source))
	case isPipe:
		read, _ := pipes.LoadOrStore(source, sync.OnceValues(func() ([]byte, error) { return readPipe(source) }))
		return read.(func() ([]byte, error))()
	}
	return readAll(source)
}

// ReadAnyMode is like [Read], but takes a regular file with any mode. The file may be a public key, or lie on a USB stick
// whose file system has no modes.
func ReadAnyMode(source string) ([]byte, error) {
	if info, err := os.Stat(source); err == nil && info.Mode().IsRegular() && !IsEnv(source) {
		return readAll(source)
	}
	return Read(source)
}

func readPipe(path string) ([]byte, error) {
	type result struct {
		content []byte
		err     error
	}
	done := make(chan result, 1)
	go func() {
		defer exit.OnPanic()
		content, err := readAll(path)
		done <- result{content, err}
	}()
	select {
	case r := <-done:
		return r.content, r.err
	case <-time.After(pipeTimeout):
		return nil, errors.New("nobody has written to this pipe and closed it within a minute")
	}
}

func readAll(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, withoutPath(err)
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxSize {
		return nil, errors.New("it is larger than 256 KiB")
	}
	return textfile.Decode(content)
}

// withoutPath returns the cause of an [fs.PathError], and any other error as it is.
func withoutPath(err error) error {
	if failed, is := errors.AsType[*fs.PathError](err); is {
		return failed.Err
	}
	return err
}
