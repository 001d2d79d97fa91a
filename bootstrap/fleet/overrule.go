package fleet

import (
	"context"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
)

// Overrule judges an error that a thief can cause with objects in the API, and that a rotation can ignore without a loss
// of data. With [Options.Force] it warns of err and returns nil, unless ctx has ended. Otherwise it returns err, whose
// remedy names that flag if f is that of a rotation.
func Overrule(ctx context.Context, f *Fleet, err error) error {
	switch {
	case err == nil || ctx.Err() != nil || !f.LocksOut:
		return err
	case f.Force:
		Warn(f.Sink, "--force goes on despite this: "+err.Error())
		return nil
	}
	const remedy = "if a thief may have caused this, run the rotation with --force"
	return exit.Wrap(err).WithRemedy(strings.TrimPrefix(exit.Remedy(err)+"; "+remedy, "; "))
}
