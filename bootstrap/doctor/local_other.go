//go:build !linux

package doctor

import (
	"context"
	"errors"

	"github.com/slipway/slipway/internal/check/diagnose"
)

// Here returns [errors.ErrUnsupported], since only Linux machines can be nodes.
func Here(context.Context, diagnose.Object) (*Examination, error) { return nil, errors.ErrUnsupported }
