package hclfile

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

const day = 24 * time.Hour

// Duration reads the attribute name as a duration from lo to hi, inclusive. See [ParseDuration] for the form.
func (s Section) Duration(name string, lo, hi time.Duration) (time.Duration, bool) {
	text, ok := s.Text(name)
	if !ok {
		return 0, false
	}
	v, err := ParseDuration(text)
	if err != nil {
		s.Errorf(s.At(name), "Bad duration", "%q is not a length of time: %s.", text, err)
		return 0, false
	}
	if v < lo || v > hi {
		s.Errorf(s.At(name), "Duration out of range", "%s must be from %s to %s, and this is %s.", name, FormatDuration(lo), FormatDuration(hi), FormatDuration(v))
		return 0, false
	}
	return v, true
}

// ParseDuration is like [time.ParseDuration], but also accepts whole days, such as "365d".
func ParseDuration(text string) (time.Duration, error) {
	expected := fmt.Errorf("expected a number with a unit, such as 365d, 8760h, 90m or 10s")
	if m := regexp.MustCompile(`^([0-9]{1,6})d$`).FindStringSubmatch(text); m != nil {
		days, err := strconv.Atoi(m[1])
		if err != nil || days > 100*366 {
			return 0, fmt.Errorf("it is longer than 100 years")
		}
		return time.Duration(days) * day, nil
	}
	v, err := time.ParseDuration(text)
	if err != nil {
		return 0, expected
	}
	return v, nil
}

// FormatDuration formats v in the largest whole unit, as the cluster file writes it: "365d", "2h", "90m" or "10s".
func FormatDuration(v time.Duration) string {
	if v >= day && v%day == 0 {
		return fmt.Sprintf("%dd", v/day)
	}
	if v >= time.Hour && v%time.Hour == 0 {
		return fmt.Sprintf("%dh", v/time.Hour)
	}
	if v >= time.Minute && v%time.Minute == 0 {
		return fmt.Sprintf("%dm", v/time.Minute)
	}
	return v.String()
}
