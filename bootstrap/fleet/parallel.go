package fleet

import (
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/exit"
)

// ForEach calls do for all machines in parallel, and waits for all calls. A failure does not stop the others. The result
// joins the errors, each with the name of its node, in sorted order.
func ForEach(machines []*Machine, do func(*Machine) error) error {
	failures := make([]error, len(machines))
	var g errgroup.Group
	for i, m := range machines {
		g.Go(func() error {
			defer exit.OnPanic()
			if err := do(m); err != nil {
				failures[i] = NodeError(m.Node.Name, err)
			}
			return nil
		})
	}
	_ = g.Wait() // the functions return nil; failures are kept by machine
	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	slices.SortStableFunc(failures, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(failures...)
}

// Start calls do in the background. The function that it returns waits for the result. The caller must call it, once.
func Start[T any](do func() T) (wait func() T) {
	result := make(chan T, 1)
	go func() {
		defer exit.OnPanic()
		result <- do()
	}()
	return func() T { return <-result }
}
