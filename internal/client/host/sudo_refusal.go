package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// refusal is a failed attempt to become root.
type refusal struct {
	program      string
	status       int
	said         string
	sentPassword bool
	noExec       bool  // the shell ran, and could not start a program
	askErr       error // why the operator has given no password
}

// says reports whether the program has said one of phrases. They are those of sudo, sudo-rs and OpenDoas, in lower case.
func (r *refusal) says(phrases ...string) bool {
	said := strings.ToLower(r.said)
	return slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(said, p) })
}

func (r *refusal) missing() bool { return r.status == 127 }

func (r *refusal) wantsPassword() bool {
	return !r.sentPassword && r.says("password is required", "authentication is required", "authentication required",
		"authorization required")
}

func (r *refusal) wrongPassword() bool {
	return r.sentPassword && r.says("incorrect password", "try again", "authentication failed", "incorrect authentication")
}

// refusalError returns the error about a user who cannot become root. It names a cause only if the program has. r is nil
// if no program is installed.
func (s *sudo) refusalError(r *refusal) error {
	if r == nil {
		return exit.Errorf(exit.Machine, "%s: become root as %s: neither sudo nor doas is installed", s.host, s.user).
			WithRemedy("install sudo on the machine, or log in as root")
	}
	addRule := func(rule string) string { // the last matching rule counts, and files are read in order
		return "as root on the machine, run: echo " + quote(rule) + " >> /etc/sudoers.d/zz-slipway"
	}
	permit := addRule(s.user + " ALL=(root) NOPASSWD: ALL")
	if r.program == "doas" {
		permit = "as root on the machine, run: echo " + quote("permit nopass "+s.user+" as root") + " >> /etc/doas.conf"
	}
	cause, remedy := "it failed", "make this work on the machine: "+r.program+" -n /bin/sh -c id"
	switch {
	case r.noExec:
		tags := map[bool]string{true: "EXEC:", false: "NOPASSWD:EXEC:"}[r.sentPassword]
		cause, remedy = "its commands may not start programs (noexec)", addRule(s.user+" ALL=(root) "+tags+" ALL")
	case r.says("must have a tty"):
		cause, remedy = "sudoers has requiretty, and Slipway uses no terminal", addRule("Defaults:"+s.user+" !requiretty")
	case r.says("expired"):
		cause, remedy = "the account or its password has expired", "log in with ssh and change the password"
	case r.says("not in the sudoers", "not allowed", "may not run", "can't do that", "doas: operation not permitted"):
		cause, remedy = "this user may not run a shell as root", permit
	case r.wrongPassword():
		cause, remedy = r.program+" refuses the password", "give the right one; if sudo_password_file names a file, correct it"
	case r.wantsPassword() && r.program == "doas":
		cause, remedy = "doas wants a password, which it reads only from a terminal", permit
	case r.wantsPassword():
		cause, remedy = r.program+" wants a password", "name a password file in the ssh block (sudo_password_file), or "+permit
		if !errors.Is(r.askErr, askpass.ErrUnavailable) {
			cause += fmt.Sprintf(" (%v)", r.askErr)
		}
	}
	said := cmp.Or(sanitize.Line(r.said), fmt.Sprint("nothing; exit status ", r.status))
	return exit.Errorf(exit.Machine, "%s: become root by %s as %s: %s. The machine said: %s", s.host, r.program, s.user,
		cause, said).WithRemedy(remedy)
}
