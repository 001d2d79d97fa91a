// Package priority gives Slipway's static pods priority over workloads. It runs in the access service of each control
// plane, so it needs neither another process nor a change of upstream's kubelet.
//
// A pod's CPU weight follows its request. etcd requests 100m, so a busy pod that requests one processor weighs ten times
// as much. Larger requests would also reserve CPU: they could evict workloads, and would not fit on one processor.
// nice has no effect between cgroups. So the package raises the weights in the cgroups. While the control plane is busy,
// a Burstable pod may then get less CPU than it has requested.
//
// From Kubernetes 1.38 on, the kubelet reports the weight of a static pod as its request, and no other pod would fit on the
// machine. There the pods keep the weights of their requests, and only etcd's disk has priority.
package priority

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// ownAnnotation marks the manifests that Slipway has written.
	ownAnnotation = "slipway.dev/inputs"
	// interval is how soon a new pod gets its weight. A reload of systemd also resets the weights.
	interval = 10 * time.Second
)

var staticUID = regexp.MustCompile(`^[0-9a-f]{32}$`)

// Keep gives each of Slipway's static pods the CPU weight of a pod that has requested the whole machine, and etcd
// priority on its disk, until ctx ends. It reports an error once for as long as it stays the same.
func Keep(ctx context.Context, m machine.Machine) {
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	for reported := ""; ; {
		err := raise(m.Path("/"), runtime.NumCPU())
		if err != nil && err.Error() != reported {
			m.Emit(event.Event{Kind: event.Warning, Subject: "priority", Message: "the control plane gets no priority: " + err.Error()})
		}
		reported = fmt.Sprint(err)
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
	}
}

// raise sets the priorities once, with the manifests and cgroups below root. It skips pods that have no cgroup yet.
func raise(root string, cpus int) error {
	manifests, err := filepath.Glob(filepath.Join(root, layout.Manifests, "*.yaml"))
	failures := []error{err}
	// In an upgrade the API server changes before the kubelet, and in a rollback after it.
	image := ownPod(filepath.Join(root, layout.APIServerManifest)).image
	isReported := kubeversion.MinorsBetween(image[strings.LastIndex(image, ":")+1:], "1.38.0") <= 0
	for _, manifest := range manifests {
		own := ownPod(manifest)
		uid, shares := own.uid, min(cpus*1024, 262144)
		switch {
		case uid == "":
			continue
		case isReported || image == "": // a pod that has not restarted since the upgrade is still raised
			shares = max(2, own.milliCPU*1024/1000)
		}
		weight := 1 + (shares-2)*9999/262142 // these are the kubelet's conversions of a request, for cgroup v1 and v2
		for _, pod := range []string{        // with the drivers cgroupfs and systemd
			"kubepods/burstable/pod" + uid,
			"kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod" + uid + ".slice",
		} {
			v1, v2 := filepath.Join(root, "sys/fs/cgroup/cpu", pod), filepath.Join(root, "sys/fs/cgroup", pod)
			failures = append(failures, set(v1+"/cpu.shares", shares), set(v2+"/cpu.weight", weight))
			if filepath.Base(manifest) == "etcd.yaml" {
				failures = append(failures, raiseIOPriority(v1+"/*/tasks"), raiseIOPriority(v2+"/*/cgroup.threads"))
			}
		}
	}
	return errors.Join(failures...)
}

// staticPod is what [raise] needs of a manifest.
type staticPod struct {
	uid, image string
	milliCPU   int
}

// ownPod reads a manifest of Slipway's. The result is zero for any other file. The kubelet reports unreadable ones.
func ownPod(manifest string) staticPod {
	var pod corev1.Pod
	text, err := os.ReadFile(manifest)
	if err != nil || yaml.Unmarshal(text, &pod) != nil {
		return staticPod{}
	}
	if pod.Annotations[ownAnnotation] == "" || !staticUID.MatchString(string(pod.UID)) {
		return staticPod{}
	}
	own := staticPod{uid: string(pod.UID)}
	for _, c := range pod.Spec.Containers {
		own.image, own.milliCPU = c.Image, own.milliCPU+int(c.Resources.Requests.Cpu().MilliValue())
	}
	return own
}

// set writes value to a file of a cgroup, if the file exists and holds another.
func set(file string, value int) error {
	text, err := os.ReadFile(file)
	if want := strconv.Itoa(value); err == nil && strings.TrimSpace(string(text)) != want {
		err = os.WriteFile(file, []byte(want), 0o644)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// These values are from ioprio_set(2).
const (
	whoProcess     = 1
	lowestRealTime = 1<<13 | 7
)

// raiseIOPriority puts the threads in all files that match pattern into the real-time class for I/O. The scheduler
// mq-deadline knows only classes, so a higher level in the default class would change nothing.
//
// Without priority, etcd's small writes wait behind large ones. With it, a defragmentation delays the disk's other users.
// The class has this effect from Linux 5.14 on.
func raiseIOPriority(pattern string) error {
	lists, err := filepath.Glob(pattern)
	if err != nil {
		return err
	}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for field := range strings.FieldsSeq(string(text)) {
			tid, err := strconv.Atoi(field)
			if err != nil {
				return fmt.Errorf("%s: %w", list, err)
			}
			_, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, whoProcess, uintptr(tid), lowestRealTime)
			if errno != 0 && errno != unix.ESRCH {
				return fmt.Errorf("ioprio_set: %w", errno)
			}
		}
	}
	return nil
}
