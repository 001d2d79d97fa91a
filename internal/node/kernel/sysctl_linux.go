package kernel

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/slipway/slipway/internal/node/machine"
)

// ErrNoParameter means that the kernel does not have the requested parameter.
var ErrNoParameter = errors.New("this kernel has no such parameter")

// ParameterPath returns the file in /proc/sys for a parameter such as net.ipv4.ip_forward. As in sysctl(8), a key with
// a slash before any dot uses slashes as separators.
func ParameterPath(m machine.Machine, key string) string {
	if i := strings.IndexAny(key, "./"); i < 0 || key[i] == '.' {
		key = strings.Map(func(r rune) rune {
			switch r {
			case '.':
				return '/'
			case '/':
				return '.'
			}
			return r
		}, key)
	}
	return m.Path("/proc/sys", path.Clean("/"+key))
}

// ReadParameter returns the value of a kernel parameter, normalized by [NormalizeValue]. The error is [ErrNoParameter]
// if there is no such parameter.
func ReadParameter(m machine.Machine, key string) (string, error) {
	b, err := os.ReadFile(ParameterPath(m, key))
	if errors.Is(err, fs.ErrNotExist) {
		return "", ErrNoParameter
	}
	return NormalizeValue(string(b)), err
}

// NormalizeValue trims the value of a kernel parameter, and replaces each run of white space with one space.
func NormalizeValue(value string) string { return strings.Join(strings.Fields(value), " ") }

// WriteParameter sets a kernel parameter until the next boot.
func WriteParameter(m machine.Machine, key, value string) error {
	f, err := os.OpenFile(ParameterPath(m, key), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value + "\n")
	return errors.Join(err, f.Close())
}
