package host_test

import (
	"testing"

	"github.com/slipway/slipway/internal/host"
	"github.com/slipway/slipway/internal/host/hosttest"
	"github.com/slipway/slipway/internal/needtest"
)

func TestLocal(t *testing.T) {
	needtest.Program(t, "sudo", "sudo") // the suite runs commands as root
	hosttest.Run(t, func(*testing.T) host.Host { return host.NewLocal() })
}
