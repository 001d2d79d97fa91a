package machine

import (
	"os"
	"path/filepath"
	"strings"
)

// MountPoints lists the mount points that this process sees, in the order in which they were mounted.
// They contain no links: compare them with what [Resolve] returns.
func MountPoints() ([]string, error) {
	b, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	var out []string
	for line := range strings.Lines(string(b)) {
		// id parent major:minor root mountpoint …
		if fields := strings.Split(line, " "); len(fields) > 4 {
			out = append(out, UnescapeMountPoint(fields[4]))
		}
	}
	return out, nil
}

// UnescapeMountPoint decodes a path in mountinfo or fstab.
func UnescapeMountPoint(field string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(field)
}

// Resolve returns the absolute path without symbolic links. The path need not exist, nor the target of a link in it.
func Resolve(path string) string {
	links := 40 // the kernel's limit, which ends a loop
	return resolve(filepath.Clean(path), &links)
}

func resolve(path string, links *int) string {
	if whole, err := filepath.EvalSymlinks(path); err == nil {
		return whole
	}
	dir := resolve(filepath.Dir(path), links)
	path = filepath.Join(dir, filepath.Base(path))
	target, err := os.Readlink(path)
	if err != nil || *links == 0 {
		return path
	}
	*links--
	if !filepath.IsAbs(target) {
		target = filepath.Join(dir, target)
	}
	return resolve(filepath.Clean(target), links)
}

// Within reports whether path is dir or below it. Both must be clean.
func Within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
