package schedule

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"
)

// IsDue reports whether the systemd calendar expression schedule has elapsed between since and now. It runs
// systemd-analyze.
func IsDue(ctx context.Context, schedule string, since time.Time) (bool, error) {
	ask := NextElapseCommand(schedule, since)
	said, err := exec.CommandContext(ctx, ask[0], ask[1:]...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return false, fmt.Errorf("systemd does not take the schedule %q: %s", schedule, exit.Stderr)
	}
	if err != nil {
		return false, err
	}
	next, err := ParseNextElapse(string(said))
	if err != nil {
		return false, fmt.Errorf("schedule %q: %w", schedule, err)
	}
	return !next.IsZero() && !next.After(time.Now()), nil
}

// NextElapseCommand returns the systemd-analyze command line that prints when schedule next elapses after since. Run it
// on a control plane: other machines may lack systemd or have another time zone.
func NextElapseCommand(schedule string, since time.Time) []string {
	const form = "2006-01-02 15:04:05 MST"
	return []string{"env", "LC_ALL=C", "SYSTEMD_COLORS=0", "systemd-analyze", "calendar", "--base-time=" + since.UTC().Format(form), "--", schedule}
}

// ParseNextElapse parses the output of the command from [NextElapseCommand], and returns the time in UTC. It returns the
// zero time if the schedule never elapses again.
func ParseNextElapse(said string) (time.Time, error) {
	for _, line := range []string{`(?m)^\s*\(in UTC\): \w+ (\S+ \S+) UTC$`, `(?m)^\s*Next elapse: \w+ (\S+ \S+) UTC$`} {
		if found := regexp.MustCompile(line).FindStringSubmatch(said); found != nil {
			return time.Parse(time.DateTime, found[1])
		}
	}
	if regexp.MustCompile(`(?m)^\s*Next elapse: never$`).MatchString(said) {
		return time.Time{}, nil
	}
	return time.Time{}, fmt.Errorf("systemd-analyze calendar said nothing that is known: %q", said)
}
