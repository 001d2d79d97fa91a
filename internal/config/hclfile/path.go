package hclfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Path resolves a path from the file to an absolute path. "~" is the home directory, and a relative path starts at the
// file's directory. Path always fails for a reader from [NewData].
func (r *Reader) Path(p string) (string, error) {
	switch {
	case r.data != nil:
		return "", errors.New("what others may have written names no files")
	case p == "":
		return "", errors.New("the path is empty")
	case strings.ContainsFunc(p, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return "", errors.New("the path holds a control character")
	case p == "~" || strings.HasPrefix(p, "~/"):
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("~ has no meaning here: %w", err)
		}
		return filepath.Join(home, p[1:]), nil
	case strings.HasPrefix(p, "~"):
		return "", fmt.Errorf("other users' home folders (%s) are not looked up; write the path in full", p)
	case filepath.IsAbs(p):
		return filepath.Clean(p), nil
	}
	return filepath.Join(r.dir, p), nil
}

// File reads the attribute name as a file path, and returns the absolute path. kind names the file in errors, such as
// "private key". check validates the file, once for each attribute name and path. It is skipped if it is nil or
// [Options.SkipFileChecks] is set.
func (s Section) File(name, kind string, check func(path string) error) (string, bool) {
	written, ok := s.Text(name)
	if !ok {
		return "", false
	}
	if strings.Contains(written, "PRIVATE KEY-----") {
		s.Errorf(s.At(name), "Secret in the file",
			"%s takes the path of a file, and this is a private key itself. Keep the key in a file of its own with mode 0600 and name that.", name)
		return "", false
	}
	path, err := s.Path(written)
	if err != nil {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("Bad path in %q", name)), "Expected the path of a %s, but %s.", kind, err)
		return "", false
	}
	if check == nil || s.opts.SkipFileChecks {
		return path, true
	}
	wrong, known := s.seen[name+" "+path]
	if !known {
		if err := check(path); err != nil {
			wrong = err.Error()
		}
		s.seen[name+" "+path] = wrong
	}
	if wrong != "" {
		s.Errorf(s.At(name), Headline("Unusable "+kind), "%s: %s", written, EndSentence(wrong))
		return "", false
	}
	return path, true
}

// Content returns the text of the attribute name if it has several lines, and otherwise the content of the file that it
// names. kind names the file in errors. from describes the source for the caller's errors: the path, or "this text".
func (s Section) Content(name, kind string) (text, from string, ok bool) {
	if text, ok = s.Text(name); !ok || strings.Contains(text, "\n") {
		return text, "this text", ok
	}
	path, err := s.Path(text)
	if err != nil {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("Bad path in %q", name)), "Expected the path of a %s, but %s.", kind, err)
		return "", "", false
	}
	content, err := ReadFile(path)
	if err != nil {
		s.Errorf(s.At(name), Headline("Unusable "+kind), "%s: %s.", text, Reason(err))
		return "", "", false
	}
	s.inputs.add("content", text, content)
	return string(content), text, true
}
