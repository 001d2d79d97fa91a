package pods

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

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
