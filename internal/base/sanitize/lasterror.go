package sanitize

import (
	"regexp"
	"slices"
	"strings"
)

// errorLine knows klog, zap, logrus, CoreDNS, HAProxy, and Go's own last words.
var errorLine = regexp.MustCompile(`^[EF]\d{4} |"level":"(error|fatal|panic)"|level=(error|fatal)|\[(ERROR|FATAL|ALERT)\]|^(?i:error|panic|fatal)\b|^flag provided but`)

// LastError is the last line of a log that is an error, or else its last line.
func LastError(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range slices.Backward(lines) {
		if errorLine.MatchString(line) {
			return Line(line)
		}
	}
	return Line(lines[len(lines)-1])
}
