//go:build !linux

package doctor

import (
	"context"
	"errors"

	"github.com/slipway/slipway/internal/check/diagnose"
)

// ExamineLocalNode returns [errors.ErrUnsupported], since only Linux machines can be nodes.
func ExamineLocalNode(context.Context, diagnose.Object) (*Examination, error) {
	return nil, errors.ErrUnsupported
}
