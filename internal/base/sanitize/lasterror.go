package sanitize

import (
	"regexp"
	"slices"
	"strings"
)

// errorLine matches error lines of klog, zap, logrus, CoreDNS and HAProxy, and Go panics.
var errorLine = regexp.MustCompile(`^[EF]\d{4} |"level":"(error|fatal|panic)"|level=(error|fatal)|\[(ERROR|FATAL|ALERT)\]|^(?i:error|panic|fatal)\b|^flag provided but`)

// LastError returns the last line of log that looks like an error, or else the last line. The result is sanitized by
// [Line].
func LastError(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range slices.Backward(lines) {
		if errorLine.MatchString(line) {
			return Line(line)
		}
	}
	return Line(lines[len(lines)-1])
}
