package declaration

import (
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// ControlPlaneTaint keeps workloads off control planes, as with kubeadm.
var ControlPlaneTaint = config.Taint{Key: layout.ControlPlaneRole, Effect: "NoSchedule"}
