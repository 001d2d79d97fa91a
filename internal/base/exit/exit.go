// Package exit holds the exit codes of slipway, and [Error], which carries an exit code, a node and a remedy.
package exit

import "os/exec"

// The exit codes that every verb keeps to.
const (
	Done     = 0
	Failed   = 1
	Changes  = 2 // plan: changes are pending
	Input    = 3 // the user's file, flags or answers are wrong
	Machine  = 4 // a machine is unreachable or unfit
	Quorum   = 5 // etcd has lost its quorum
	Reverted = 6 // a node did not come through a change and was reverted, and the rollout stopped there
	Goals    = 7 // drill: it went through, and a goal is missed
	Skipped  = 8 // all is done, but for machines that do not answer
)

// Coder is an error that knows its exit code. 0 leaves it to what the error wraps.
type Coder interface {
	error
	ExitCode() int
}

// gravest lists the codes in the order in which they win where several errors are joined.
var gravest = [...]int{Quorum, Reverted, Input, Machine, Failed, Goals, Skipped, Changes}

// Code returns the exit code for err: that of the outermost [Coder], or [Failed] if there is none. Of joined errors, the
// gravest decides. The exit status of another program does not count.
func Code(err error) int {
	if err == nil {
		return Done
	}
	found := map[int]bool{}
	collect(err, found)
	for _, code := range gravest {
		if found[code] {
			return code
		}
	}
	return Failed
}

func collect(err error, found map[int]bool) {
	switch c := err.(type) { //nolint:errorlint // each error of the tree is looked at
	case *exec.ExitError: // it has the method of a Coder
	case Coder:
		if code := c.ExitCode(); code != Done {
			found[code] = true
			return
		}
	}
	causes := wrapped(err)
	if len(causes) == 0 {
		found[Failed] = true
	}
	for _, cause := range causes {
		collect(cause, found)
	}
}
