package host_test

import (
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

func TestLocal(t *testing.T) {
	needtest.Program(t, "sudo", "sudo") // the suite runs commands as root
	hosttest.Run(t, func(*testing.T) host.Host { return host.NewLocal() })
}
