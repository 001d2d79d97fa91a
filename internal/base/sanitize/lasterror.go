package sanitize

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// errorLine matches error lines of klog, zap, logrus, CoreDNS and HAProxy, and Go panics.
var errorLine = regexp.MustCompile(`^[EF]\d{4} |"level":"(error|fatal|panic)"|level=(error|fatal)|\[(ERROR|FATAL|ALERT)\]|^(?i:error|panic|fatal)\b|^flag provided but`)

// logHeader matches the time, level and source at the start of a line of klog or logrus.
var logHeader = regexp.MustCompile(`^[IWEF]\d{4} [\d:.]+ +\d+ \S+\] |^time="[^"]*" level=\w+ `)

// LastError returns the message of the last line of log that looks like an error, or else of the last line. The result
// is sanitized by [Line].
func LastError(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range slices.Backward(lines) {
		if errorLine.MatchString(line) {
			return Line(message(line))
		}
	}
	return Line(message(lines[len(lines)-1]))
}

// message returns a line of a log without its header. Of a line in JSON, it returns only the message and its reason.
func message(line string) string {
	var entry struct{ Msg, Error, Err, Reason string }
	if json.Unmarshal([]byte(line), &entry) != nil || entry.Msg == "" {
		return logHeader.ReplaceAllString(line, "")
	}
	reasons := slices.DeleteFunc(strings.Split(cmp.Or(entry.Error, entry.Err, entry.Reason), "\n"), func(s string) bool {
		return s == "" || strings.HasPrefix(s, "[+]") // a health check that has passed
	})
	return strings.Join(append([]string{entry.Msg}, reasons...), ": ")
}
