package declaration

import "github.com/slipway/slipway/internal/config"

// ControlPlaneTaint keeps workloads off control planes, as with kubeadm.
var ControlPlaneTaint = config.Taint{Key: "node-role.kubernetes.io/control-plane", Effect: "NoSchedule"}
