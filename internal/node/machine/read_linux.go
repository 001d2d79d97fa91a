package machine

import (
	"os"
	"strings"
)

// Exists reports whether anything is at path. A dangling symbolic link counts.
func (m Machine) Exists(path string) bool {
	_, err := os.Lstat(m.Path(path))
	return err == nil
}

// FirstLine returns the trimmed first line of the file at path, or "" if the file cannot be read.
func (m Machine) FirstLine(path string) string {
	b, _ := os.ReadFile(m.Path(path))
	line, _, _ := strings.Cut(string(b), "\n")
	return strings.TrimSpace(line)
}

// Field returns the trimmed rest of the first line that starts with name, such as "MemTotal:", in the file at path. It
// returns "" if there is none.
func (m Machine) Field(path, name string) string {
	b, _ := os.ReadFile(m.Path(path))
	for _, line := range strings.Split(string(b), "\n") {
		if value, ok := strings.CutPrefix(line, name); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
