package fleet

import (
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check"
)

// FlagError is a flag that cannot be what it is.
type FlagError struct {
	Flag string
	Err  error
}

func (e *FlagError) Error() string { return "--" + e.Flag + ": " + e.Err.Error() }

// ExitCode is for exit.Code.
func (*FlagError) ExitCode() int { return exit.Input }

func (e *FlagError) Unwrap() error { return e.Err }

// NodeError is what went wrong on one machine.
type NodeError struct {
	Name string
	Err  error
}

// UnfitError is one finding about a machine that forbids going on.
type UnfitError struct{ Finding check.Problem }

func (e *UnfitError) Error() string {
	return strings.TrimPrefix(e.Finding.Node+": "+e.Finding.What, ": ") // some findings are about the cluster
}

// ExitCode is for exit.Code.
func (*UnfitError) ExitCode() int { return exit.Machine }

func (e *UnfitError) Node() string { return e.Finding.Node }

func (e *UnfitError) Remedy() string { return e.Finding.Remedy }

func Unfit(name, what, remedy string) error {
	return &UnfitError{check.Problem{Node: name, What: what, Remedy: remedy}}
}
