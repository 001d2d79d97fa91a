package vitals

import (
	"context"
	"errors"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/machine"
)

// PodObstacle returns why the machine cannot start a new pod, or "". Its Node may be Ready in spite of that. It takes at
// most 12 seconds, even if a disk hangs.
func PodObstacle(ctx context.Context, m machine.Machine) (obstacle string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := start(ctx, m, "the files that pods need", &obstacle, findPodObstacle)(); err != nil {
		return err.Error()
	}
	return obstacle
}

func findPodObstacle(ctx context.Context, m machine.Machine) (string, error) {
	disks, unmeasured := gauges(m, "")
	for _, disk := range disks {
		if disk.ReadOnly && disk.Path != layout.Etcd {
			return "the file system of " + disk.Path + " is read-only", nil
		}
	}
	if err := askRuntime(ctx, m); err != nil {
		return "containerd does not serve the kubelet: " + err.Error(), nil
	}
	if file := resolverFile(m); file != "" && !m.Exists(file) {
		return "the kubelet's resolvConf " + file + " is missing", nil
	}
	trouble, err := cniTrouble(ctx, m)
	return trouble, errors.Join(unmeasured, err)
}

func askRuntime(ctx context.Context, m machine.Machine) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := containerd.Dial(m)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.CRI().Version(ctx, &runtimeapi.VersionRequest{})
	return err
}
