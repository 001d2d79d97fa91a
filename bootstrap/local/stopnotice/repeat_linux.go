package stopnotice

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/statedir"
)

const (
	// keptFile has a worker's copy of the notices.
	keptFile = layout.Home + "/stop-notices.json"
	// watchPause is the least time between two attempts of a worker to reach the API.
	watchPause = 5 * time.Second
)

// Repeat keeps a copy of the notices on a worker, and sends them while no API server of the present cluster answers. It
// sends failures to m.Sink as warnings, and tries again until ctx ends.
func Repeat(ctx context.Context, m machine.Machine) {
	r := &repeater{m: m}
	if err := r.load(); err != nil {
		m.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
	}
	go func() {
		defer exit.OnPanic()
		m.Repeat(ctx, interval, 0, func() error { return send(r.due(), layout.StopNoticePort) })
	}()
	m.Repeat(ctx, watchPause, 1, func() error { return r.watch(ctx) })
}

// repeater holds the notices of a worker. It is safe for concurrent use.
type repeater struct {
	m machine.Machine

	mu      sync.Mutex
	notices []statedir.Notice
	// isQuiet is set while the connected server has all these notices. Its control plane sends them, and thousands of
	// workers would only flood the network.
	isQuiet bool
}

// load must precede the other calls.
func (r *repeater) load() error {
	text, err := os.ReadFile(r.m.Path(keptFile))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	if err := json.Unmarshal(text, &r.notices); err != nil {
		return fmt.Errorf("%s is damaged, and is written again when the API answers: %w", keptFile, err)
	}
	return nil
}

// due returns the notices that must be sent now.
func (r *repeater) due() []statedir.Notice {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isQuiet {
		return nil
	}
	return r.notices
}

// watch follows the notices in the API with the kubelet's credentials, until the connection ends.
func (r *repeater) watch(ctx context.Context) error {
	if !r.m.Exists(layout.KubeletConf) {
		return nil
	}
	configMaps, err := connect("", r.m.Path(layout.KubeletConf))
	if err != nil {
		return err
	}
	named := fields.OneTermEqualSelector("metadata.name", layout.NoticesConfigMap)
	changes, err := configMaps.Watch(ctx, metav1.ListOptions{FieldSelector: named.String()})
	if err != nil {
		return fmt.Errorf("watch the stop notices: %w", err)
	}
	defer changes.Stop()
	defer r.speakUp()
	for change := range changes.ResultChan() {
		if published, isConfigMap := change.Object.(*corev1.ConfigMap); isConfigMap {
			if err := r.keep(published); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *repeater) speakUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isQuiet = false
}

// keep adds the published notices. It forgets none, because the server may be one that was given up.
func (r *repeater) keep(published *corev1.ConfigMap) error {
	shown, err := record.PublishedNotices(published)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	all := statedir.State{Notices: r.notices}
	all.AddNotices(shown...)
	r.notices, r.isQuiet = all.Notices, reflect.DeepEqual(all.Notices, shown)
	text, err := json.Marshal(r.notices)
	if err != nil {
		return err
	}
	return files.ReplacePrivate(r.m.Path(keptFile), text)
}
