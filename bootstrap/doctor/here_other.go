//go:build !linux

package doctor

import (
	"context"
	"errors"

	"github.com/slipway/slipway/internal/check/diagnose"
)

// Here fails: nodes run Linux.
func Here(context.Context, diagnose.Object) (*Examination, error) { return nil, errors.ErrUnsupported }
