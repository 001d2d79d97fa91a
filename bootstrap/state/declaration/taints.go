package declaration

import (
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// ControlPlaneTaint is the NoSchedule taint that keeps workloads off control planes. kubeadm sets the same one.
var ControlPlaneTaint = config.Taint{Key: layout.ControlPlaneRole, Effect: "NoSchedule"}
