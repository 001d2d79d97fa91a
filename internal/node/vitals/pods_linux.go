package vitals

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

// restartWindow is how long after a restart it is still reported.
const restartWindow = 5 * time.Minute

// staticPods checks the pod of every file that the kubelet reads, whatever its name ends in.
func staticPods(ctx context.Context, m machine.Machine) ([]node.ProgramStatus, error) {
	entries, err := facts.ListManifests(m)
	if len(entries) == 0 {
		return nil, err
	}
	containers, unlisted := latestContainers(ctx, m)
	out, declared := make([]node.ProgramStatus, len(entries)), map[string]string{}
	var all sync.WaitGroup
	for i, file := range entries {
		pod, err := facts.ReadManifest(m, file)
		switch {
		case err != nil:
			name, _, _ := strings.Cut(path.Base(file), ".")
			out[i] = node.ProgramStatus{
				Name: name, Trouble: "has a manifest that cannot be read", Detail: file + ": " + err.Error(),
			}
		case declared[pod.Name] != "":
			out[i] = node.ProgramStatus{
				Name: pod.Name, Trouble: node.TwoManifests,
				Detail: "the kubelet reads both " + declared[pod.Name] + " and " + file,
			}
			switch usual := layout.Manifests + "/" + pod.Name + ".yaml"; usual {
			case file:
				out[i].Copy = declared[pod.Name]
			case declared[pod.Name]:
				out[i].Copy = file
			}
		default:
			declared[pod.Name] = file
			all.Go(func() {
				defer exit.OnPanic()
				out[i] = staticPod(ctx, m, pod, containers[pod.Spec.Containers[0].Name], unlisted == nil)
			})
		}
	}
	all.Wait()
	return out, errors.Join(err, unlisted)
}

// staticPod judges by the pod's probe alone unless containers were listed.
func staticPod(
	ctx context.Context, m machine.Machine, pod *corev1.Pod, c *runtimeapi.ContainerStatus, listed bool,
) node.ProgramStatus {
	p := node.ProgramStatus{Name: pod.Name}
	switch address := healthURL(pod); {
	case listed && c == nil:
		p.Trouble, p.Detail = "does not run", "containerd has no container of it"
	case c.GetState() == runtimeapi.ContainerState_CONTAINER_EXITED:
		p.Trouble, p.Detail = "crashes", fmt.Sprintf("start %d ended with exit code %d (%s) %s",
			c.GetMetadata().GetAttempt()+1, c.ExitCode, c.Reason, c.Message)
	case address != "":
		if err := askHealth(ctx, address); errors.Is(err, context.DeadlineExceeded) {
			p.Trouble, p.Detail = "runs, but does not answer", err.Error()
			if pids, err := pods.CgroupProcesses(m, c.GetId()); c != nil && err == nil && len(pids) > 0 {
				p.PID, p.Stall = pids[0], findStall(m, pids[0])
			}
		} else if err != nil {
			p.Trouble, p.Detail = "is not healthy", err.Error()
		}
	}
	if listed && c.GetState() != runtimeapi.ContainerState_CONTAINER_RUNNING {
		p.Detail += takenPorts(m, pod.Name)
	}
	if time.Since(time.Unix(0, c.GetCreatedAt())) < restartWindow {
		p.Restarts = int(c.GetMetadata().GetAttempt())
	}
	// The scheduler and the controller manager stay healthy when they lack permissions.
	if c != nil && (p.Trouble != "" || p.Name == layout.Scheduler || p.Name == layout.ControllerManager) {
		var since time.Time
		if p.Trouble == "" && p.Name == layout.Scheduler {
			since = time.Now().Add(-schedulerRetry)
		}
		said, err := pods.LogTailSince(c.LogPath, since)
		if err != nil {
			said = err.Error()
		}
		p.LastError = sanitize.LastError(said)
	}
	return p
}

// schedulerRetry is more than the scheduler waits before it repeats a request that was refused. An older refusal is
// over: each scheduler of a new cluster logs some, until the API server has made the roles.
const schedulerRetry = 90 * time.Second

// takenPorts names the processes that listen on the ports of a static pod that does not run. Each starts with "; ".
func takenPorts(m machine.Machine, pod string) string {
	ports := map[string][]int{
		"etcd":                   {layout.EtcdClientPort, layout.EtcdPeerPort, layout.EtcdMetricsPort},
		layout.APIServer:         {layout.APIServerPort},
		layout.ControllerManager: {layout.ControllerManagerPort},
		layout.Scheduler:         {layout.SchedulerPort},
	}[pod]
	holders, err := facts.Listeners(m, ports)
	if err != nil {
		return "; " + err.Error()
	}
	var text strings.Builder
	for _, port := range ports {
		// HAProxy has the API server's port on the endpoint's address.
		if holder := holders[port]; holder != "" && !strings.HasPrefix(holder, "haproxy ") {
			fmt.Fprintf(&text, "; its port %d is in use by %s", port, holder)
		}
	}
	return text.String()
}

// healthURL is "" for a pod that has no HTTP probe on the machine's own network.
func healthURL(pod *corev1.Pod) string {
	c := pod.Spec.Containers[0]
	probe := cmp.Or(c.ReadinessProbe, c.LivenessProbe)
	if probe == nil || probe.HTTPGet == nil || probe.HTTPGet.Host == "" {
		return ""
	}
	get := *probe.HTTPGet
	if pod.Name == "etcd" { // unlike its probes, this names alarms and a missing leader
		get.Path = "/health"
	}
	port := strconv.Itoa(int(kube.PodPort(pod, get.Port)))
	return strings.ToLower(string(cmp.Or(get.Scheme, corev1.URISchemeHTTP))) + "://" + net.JoinHostPort(get.Host,
		port) + get.Path
}

// latestContainers are the newest containers of static pods, by name.
func latestContainers(ctx context.Context, m machine.Machine) (map[string]*runtimeapi.ContainerStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := containerd.Dial(m)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	all, err := client.CRI().ListContainers(ctx, &runtimeapi.ListContainersRequest{})
	if err != nil {
		return nil, fmt.Errorf("ask containerd for its containers: %w", err)
	}
	slices.SortFunc(all.Containers, func(a, b *runtimeapi.Container) int { return cmp.Compare(b.CreatedAt, a.CreatedAt) })
	latest := map[string]*runtimeapi.ContainerStatus{}
	for _, c := range all.Containers {
		// The UID of a static pod is a hash, and that of any other a UUID.
		if name := c.GetMetadata().GetName(); latest[name] == nil &&
			!strings.Contains(c.Labels["io.kubernetes.pod.uid"], "-") {
			answer, err := client.CRI().ContainerStatus(ctx, &runtimeapi.ContainerStatusRequest{ContainerId: c.Id})
			if err != nil {
				return nil, fmt.Errorf("ask containerd about %s: %w", name, err)
			}
			latest[name] = answer.Status
		}
	}
	return latest, nil
}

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

// changedImages returns the [missingImages], and those of Slipway's images whose unpacked files have become shorter.
func changedImages(ctx context.Context, m machine.Machine) ([]node.Change, error) {
	changes, err := missingImages(ctx, m)
	if err != nil || len(changes) > 0 {
		return changes, err
	}
	inv, err := inventory.Read(m)
	if err != nil {
		return nil, err
	}
	for _, e := range inv.Entries {
		if e.ID.Kind() != node.KindImage || e.SHA256 == "" {
			continue
		}
		truncated, unchecked := containerd.IsTruncated(ctx, m, e.SHA256)
		if err = errors.Join(err, unchecked); truncated {
			changes = append(changes, node.Change{ID: e.ID, Action: node.Update, Reason: "its unpacked files were emptied or cut short"})
		}
	}
	return changes, err
}

// missingImages returns the images that Slipway has imported and that containerd no longer has. No registry has them.
func missingImages(ctx context.Context, m machine.Machine) (missing []node.Change, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	inv, err := inventory.Read(m)
	if err != nil {
		return nil, err
	}
	present, err := containerd.ImageDigests(ctx, m)
	if err != nil {
		return nil, err
	}
	for _, e := range inv.Entries {
		if e.ID.Kind() == node.KindImage && e.SHA256 != "" && present[e.ID.Name()] == "" {
			missing = append(missing, node.Change{ID: e.ID, Action: node.Create})
		}
	}
	return missing, nil
}
