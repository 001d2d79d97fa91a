package vitals

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// findPodObstacle returns why the machine cannot start a new pod, or "". Its Node may be Ready in spite of that.
func findPodObstacle(ctx context.Context, m machine.Machine) (string, error) {
	disks, unmeasured := gauges(m, "")
	for _, disk := range disks {
		if disk.ReadOnly && disk.Path != layout.Etcd {
			return "the file system of " + disk.Path + " is read-only", nil
		}
		if disk.Path != "" && disk.Path != layout.Etcd && disk.Total > 0 && disk.Used >= disk.Total {
			return "the machine has run out of " + string(disk.Kind) + " in " + disk.Path, nil
		}
	}
	if err := askRuntime(ctx, m); err != nil {
		return "containerd does not serve the kubelet: " + err.Error(), nil
	}
	if file := resolverFile(m); file != "" && !m.Exists(file) {
		return "the kubelet's resolvConf " + file + " is missing", nil
	}
	missing, unlisted := missingImages(ctx, m)
	for _, image := range missing {
		if strings.Contains(image.ID.Name(), "/pause:") {
			return "the sandbox image " + image.ID.Name() + " is missing", nil
		}
	}
	trouble, err := cniTrouble(ctx, m)
	return cmp.Or(runtimeTrouble(m), trouble), errors.Join(unmeasured, unlisted, err)
}

// runtimeTrouble returns why a program that containerd starts for each pod cannot run, or "".
func runtimeTrouble(m machine.Machine) string {
	inv, err := inventory.Read(m)
	if err != nil {
		return err.Error()
	}
	for _, e := range inv.Entries {
		if path := e.ID.Name(); e.ID.Kind() == node.KindBinary && strings.Contains(filepath.Base(path), "runc") {
			if !m.Exists(path) {
				return path + " is missing"
			}
			if why := notExecutable(m, path); why != "" {
				return why
			}
		}
	}
	return ""
}

// notExecutable returns why the file at path may not be executed. It returns "" if it may, or does not exist.
func notExecutable(m machine.Machine, path string) string {
	if !errors.Is(unix.Access(m.Path(path), unix.X_OK), unix.EACCES) {
		return ""
	}
	var disk unix.Statfs_t
	if unix.Statfs(m.Path(path), &disk) == nil && disk.Flags&unix.ST_NOEXEC != 0 {
		return path + " is on a file system that is mounted with noexec"
	}
	return path + " lacks the permission to be executed"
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
