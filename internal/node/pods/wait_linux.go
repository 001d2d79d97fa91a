package pods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// The kubelet gives each sandbox its pod's annotations, with where the pod came from.
	// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/types/pod_update.go
	configSource, fromFile = "kubernetes.io/config.source", "file"
	awaitInterval          = 200 * time.Millisecond
)

// Wait waits until containerd runs the static pods of a in the wanted versions, and no old version. When the timeout
// is over, it returns the missing pods and no error. It edits manifests briefly to make the kubelet react sooner.
func Wait(ctx context.Context, m machine.Machine, a node.WaitRequest) (node.WaitResult, error) {
	c, err := containerd.Dial(m)
	if err != nil {
		return node.WaitResult{}, err
	}
	defer c.Close()
	within, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	var found node.WaitResult
	var nudged time.Time
	err = wait.PollUntilContextCancel(within, awaitInterval, true, func(context.Context) (done bool, err error) {
		var late []string
		if found, late, err = podsMissing(ctx, c, a); err == nil && len(late) > 0 && time.Since(nudged) >= nudgeEvery {
			err = nudge(within, m, late)
			nudged = time.Now()
		}
		return len(found.Missing) == 0, err
	})
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		err = nil // timed out: the result lists what is missing
	}
	return found, err
}

// podsMissing says which of the pods do not run as wanted. late are those that could start by now.
func podsMissing(ctx context.Context, c containerd.Client, a node.WaitRequest) (found node.WaitResult, late []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	cri := c.CRI()
	sandboxes, err := cri.ListPodSandbox(ctx, &runtimeapi.ListPodSandboxRequest{})
	if err != nil {
		return found, nil, fmt.Errorf("ask containerd for its pods: %w", err)
	}
	containers, err := cri.ListContainers(ctx, &runtimeapi.ListContainersRequest{})
	if err != nil {
		return found, nil, fmt.Errorf("ask containerd for its containers: %w", err)
	}
	is := compare(a, sandboxes.Items, containers.Containers)
	found.Exits = map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(a.Pods)) {
		switch {
		case is.old[name]:
			found.Missing = append(found.Missing, fmt.Sprintf("static pod %s still runs as it did before", name))
		case is.now[name]:
		case is.ended[name] != nil:
			found.Exits[name] = int(is.ended[name].GetMetadata().GetAttempt()) + 1
			found.Missing = append(found.Missing,
				fmt.Sprintf("static pod %s does not run: %s", name,
					describeExit(ctx, cri, is.ended[name].Id, found.Exits[name])))
		default:
			found.Missing = append(found.Missing, fmt.Sprintf("static pod %s does not run", name))
		}
	}
	return found, is.late(a), nil
}

// podStates holds the state of each static pod, by name.
type podStates struct {
	old      map[string]bool                  // it runs in another form
	now      map[string]bool                  // it runs as wanted
	starting map[string]bool                  // it will soon
	ended    map[string]*runtimeapi.Container // it did, and its container has ended
}

func compare(a node.WaitRequest, sandboxes []*runtimeapi.PodSandbox, containers []*runtimeapi.Container) podStates {
	latest := map[string]*runtimeapi.Container{} // by sandbox
	for _, container := range containers {
		if was := latest[container.PodSandboxId]; was == nil || was.CreatedAt < container.CreatedAt {
			latest[container.PodSandboxId] = container
		}
	}
	is := podStates{map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]*runtimeapi.Container{}}
	for _, s := range sandboxes {
		if s.Annotations[configSource] != fromFile || s.State != runtimeapi.PodSandboxState_SANDBOX_READY {
			continue
		}
		name, container := named(a, s.GetMetadata().GetName()), latest[s.Id]
		switch wanted, there := a.Pods[name]; {
		case !there:
		case s.Annotations[a.Annotation] != wanted:
			is.old[name] = true
		case container.GetState() == runtimeapi.ContainerState_CONTAINER_RUNNING && container != nil:
			is.now[name] = true
		case container.GetState() == runtimeapi.ContainerState_CONTAINER_EXITED:
			is.ended[name] = container
		default:
			is.starting[name] = true
		}
	}
	return is
}

// late returns the pods that could start now: no old or new sandbox of them exists. The other pods wait for etcd.
// Before the kubelet starts a static pod it deletes the old mirror pod, and an API server without etcd blocks that for
// ten seconds.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/kubelet.go (tryReconcileMirrorPods)
func (is podStates) late(a node.WaitRequest) (names []string) {
	_, hasEtcd := a.Pods["etcd"]
	for _, name := range slices.Sorted(maps.Keys(a.Pods)) {
		there := is.old[name] || is.now[name] || is.starting[name] || is.ended[name] != nil
		if !there && (name == "etcd" || !hasEtcd || is.now["etcd"]) {
			names = append(names, name)
		}
	}
	return names
}

// named is the pod's name in its file: the kubelet adds the node's.
func named(a node.WaitRequest, sandbox string) string {
	found := ""
	for name := range a.Pods {
		if strings.HasPrefix(sandbox, name+"-") && len(name) > len(found) {
			found = name
		}
	}
	return found
}

const (
	nudgeEvery      = time.Second
	nudgeLasts      = 150 * time.Millisecond // the kubelet sees changes that are closer together as one
	nudgeAnnotation = "slipway.dev/nudge"
)

// nudge makes the kubelet look again at static pods that replace others. The kubelet checks only every 10 to 15 s
// whether the old pod has ended, unless the manifest changes. So each manifest gets an extra annotation for a moment.
// That restarts nothing, since the pod keeps its UID. The next apply removes an annotation that was left behind.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/pod_workers.go (allowStaticPodStart)
func nudge(ctx context.Context, m machine.Machine, names []string) (err error) {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	plain := map[string][]byte{}
	defer func() {
		for path, text := range plain {
			err = errors.Join(err, files.ReplacePrivate(path, text))
		}
	}()
	for _, name := range names {
		path := m.Path(layout.Manifests, name+".yaml")
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		var pod corev1.Pod
		if err := yaml.UnmarshalStrict(text, &pod); err != nil {
			return err
		}
		if pod.Annotations == nil {
			pod.Annotations = map[string]string{}
		}
		pod.Annotations[nudgeAnnotation] = time.Now().Format(time.RFC3339Nano)
		marked, err := yaml.Marshal(&pod)
		if err != nil {
			return err
		}
		plain[path] = text
		if err := files.ReplacePrivate(path, marked); err != nil {
			return err
		}
	}
	time.Sleep(nudgeLasts)
	return nil
}

// logTail is how much of a log's end is looked at for its last line.
const logTail = 8 << 10

// describeExit returns how a container exited, and the last line of its log. Control plane programs say there why they
// cannot start, and log no secrets.
func describeExit(ctx context.Context, cri runtimeapi.RuntimeServiceClient, id string, times int) string {
	answer, err := cri.ContainerStatus(ctx, &runtimeapi.ContainerStatusRequest{ContainerId: id})
	if err != nil {
		return "its container has ended"
	}
	said := fmt.Sprintf("it has ended %d times, last with exit code %d", times, answer.Status.ExitCode)
	if line, err := lastLine(answer.Status.LogPath); err == nil && line != "" {
		said += ": " + line
	}
	return said
}

func lastLine(path string) (string, error) {
	text, err := LogTail(path)
	return machine.Tail(text[strings.LastIndex(text, "\n")+1:], 500), err
}

// LogTail returns the last 8 KiB of the container log at path, without the time, stream and tag before each line.
// https://github.com/kubernetes/design-proposals-archive/blob/main/node/kubelet-cri-logging.md
func LogTail(path string) (string, error) { return LogTailSince(path, time.Time{}) }

// LogTailSince is [LogTail] without the lines that are older than since.
func LogTailSince(path string, since time.Time) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(0, end-logTail), logTail))
	if err != nil {
		return "", err
	}
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		fields := strings.SplitN(line, " ", 4)
		written, _ := time.Parse(time.RFC3339Nano, fields[0]) // a line that is cut off counts as old
		if !written.Before(since) {
			lines = append(lines, fields[len(fields)-1])
		}
	}
	return strings.Join(lines, "\n"), nil
}
