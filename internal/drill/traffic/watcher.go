package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/drill/report"
)

type (
	// Writes is an alias for the result of checking the acknowledged writes.
	Writes = report.WriteCheck
	// Watch is an alias for the result of checking the watch's events.
	Watch = report.WatchCheck
	// Loss is an alias for the writes that a restore discarded.
	Loss = report.DataLoss
)

// watcher keeps a watch of all writes open, as controllers do, and notes what it sees.
type watcher struct {
	client kubernetes.Interface
	mu     sync.Mutex
	seen   map[ack]time.Time
	listed map[string]int64 // the latest number that a list showed, by name: who lists anew knows what is, and need not know what was
	breaks int
	lists  int
	dials  int
}

// StartWatch starts a background watch of the written objects, which runs until ctx ends. [Namespace] must exist.
func (a *APILoad) StartWatch(ctx context.Context) (err error) {
	a.watch = &watcher{seen: map[ack]time.Time{}, listed: map[string]int64{}}
	counted := a.access
	counted.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		a.watch.count(&a.watch.dials)
		return a.access.Dial(ctx, network, address)
	}
	if a.watch.client, err = newPersistentClient(counted); err != nil {
		return err
	}
	version, err := a.watch.list(ctx)
	if err != nil {
		return fmt.Errorf("begin to watch: %w", err)
	}
	go func() {
		defer exit.OnPanic()
		a.watch.follow(ctx, version)
	}()
	return nil
}

// follow watches from a version on, over as many connections as it takes.
func (w *watcher) follow(ctx context.Context, version string) {
	for ctx.Err() == nil {
		var err error
		if version == "" {
			version, err = w.list(ctx)
		} else {
			version, err = w.stream(ctx, version)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil { // refused: not at once again
			select {
			case <-ctx.Done():
			case <-time.After(retryAfter / 4):
			}
		}
	}
}

// list takes what is there as seen, and gives the version to watch from.
func (w *watcher) list(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	list, err := w.client.CoreV1().ConfigMaps(Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	w.count(&w.lists)
	for i := range list.Items {
		w.saw(&list.Items[i], w.listed)
	}
	return list.ResourceVersion, nil
}

// stream is one watch to its end. It gives the version to go on from, "" where the server does not know it any more,
// and an error where the watch was refused or broke rather than ended.
func (w *watcher) stream(ctx context.Context, version string) (string, error) {
	stream, err := w.client.CoreV1().ConfigMaps(Namespace).Watch(ctx,
		metav1.ListOptions{ResourceVersion: version, AllowWatchBookmarks: true})
	if err != nil {
		return ifKnown(version, err), err
	}
	defer stream.Stop()
	defer func() {
		if ctx.Err() == nil {
			w.count(&w.breaks)
		}
	}()
	for e := range stream.ResultChan() {
		if e.Type == watch.Error {
			err := apierrors.FromObject(e.Object)
			return ifKnown(version, err), err
		}
		if o, ok := e.Object.(*corev1.ConfigMap); ok {
			version = o.ResourceVersion
			if e.Type != watch.Bookmark {
				w.saw(o, nil)
			}
		}
	}
	return version, nil
}

func ifKnown(version string, err error) string {
	var status apierrors.APIStatus
	if errors.As(err, &status) && status.Status().Code == http.StatusGone {
		return ""
	}
	return version
}

func (w *watcher) count(what *int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*what++
}

// saw notes an object, also among those that a list showed.
func (w *watcher) saw(o *corev1.ConfigMap, list map[string]int64) {
	number, err := strconv.ParseInt(o.Data[numberKey], 10, 64)
	if err != nil {
		return // not one of ours, such as kube-root-ca.crt
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if key := (ack{o.Name, number}); w.seen[key].IsZero() {
		w.seen[key] = time.Now()
	}
	if list != nil {
		list[o.Name] = number
	}
}

// eventTimeout limits the wait for outstanding watch events after the traffic has stopped. HTTP/2 pings detect a dead
// connection only after 45 s.
const eventTimeout = 60 * time.Second

// settle waits until the watch has delivered all acks or the timeout passes, and returns the result.
func (w *watcher) settle(ctx context.Context, acks map[ack]time.Time) Watch {
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	for {
		out := w.compared(acks)
		if len(out.Missed) == 0 {
			return out
		}
		select {
		case <-ctx.Done():
			return out
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (w *watcher) compared(acks map[ack]time.Time) Watch {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := Watch{Breaks: w.breaks, Redials: max(w.dials-1, 0), Relists: w.lists - 1}
	for a, at := range acks {
		seen, ok := w.seen[a]
		if !ok && a.number > w.listed[a.name] {
			out.Missed = append(out.Missed, fmt.Sprintf("%s number %d", a.name, a.number))
			continue
		}
		out.Seen++
		if ok {
			out.Delay = max(out.Delay, seen.Sub(at).Round(time.Millisecond).Seconds())
		}
	}
	slices.Sort(out.Missed)
	return out
}

// WatchNodes watches the nodes until ctx ends, and records in rec their kubelet versions and whether they are Ready or
// cordoned.
func WatchNodes(ctx context.Context, a Access, rec *report.Recorder) error {
	client, err := newPersistentClient(a)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		if err := followNodes(ctx, client, rec); err == nil {
			continue
		}
		select { // between two API servers: it begins anew, with all nodes
		case <-ctx.Done():
		case <-time.After(retryAfter / 2):
		}
	}
	return nil
}

func followNodes(ctx context.Context, client kubernetes.Interface, rec *report.Recorder) error {
	within, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	list, err := client.CoreV1().Nodes().List(within, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return err
	}
	for i := range list.Items {
		noteNode(rec, &list.Items[i])
	}
	stream, err := client.CoreV1().Nodes().Watch(ctx, metav1.ListOptions{ResourceVersion: list.ResourceVersion})
	if err != nil {
		return err
	}
	defer stream.Stop()
	for e := range stream.ResultChan() {
		if n, ok := e.Object.(*corev1.Node); ok && e.Type != watch.Deleted {
			noteNode(rec, n)
		}
	}
	return nil
}

func noteNode(rec *report.Recorder, n *corev1.Node) {
	rec.RecordChange(report.KubeletVersion, n.Name, kubeversion.FromGitVersion(n.Status.NodeInfo.KubeletVersion))
	cordoned := "no"
	if n.Spec.Unschedulable {
		cordoned = "yes"
	}
	rec.RecordChange(report.NodeCordoned, n.Name, cordoned)
	for _, c := range n.Status.Conditions {
		if c.Type != corev1.NodeReady {
			continue
		}
		ready := "yes"
		if c.Status != corev1.ConditionTrue {
			ready = cmp.Or(c.Reason, string(c.Status))
		}
		rec.RecordChange(report.NodeReady, n.Name, ready)
	}
}
