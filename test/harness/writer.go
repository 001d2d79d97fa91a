package harness

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// Writer creates ConfigMaps through the endpoint, one after the other, and remembers which were acknowledged.
type Writer struct {
	c    *Cluster
	Stop func() // returns when the last request has ended

	mu           sync.Mutex
	acknowledged []write
	failed       []error
}

// write is a ConfigMap that the API server has acknowledged, with etcd's revision of that moment.
type write struct {
	name     string
	revision int64
}

// StartWriter starts a writer that pauses between two requests. It ends with the test.
func (c *Cluster) StartWriter(pause time.Duration) *Writer { return c.StartWriterAs(c.Config(), pause) }

// StartWriterAs is [Cluster.StartWriter] with a client configuration of the caller's, which it changes.
func (c *Cluster) StartWriterAs(config *rest.Config, pause time.Duration) *Writer {
	config.QPS = -1
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return retryLogger{c.T, next} })
	configMaps := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default")
	stopped, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	w := &Writer{c: c, Stop: func() { cancel(); <-done }}
	c.T.Cleanup(w.Stop)
	go func() {
		defer close(done)
		for ; stopped.Err() == nil; time.Sleep(pause) {
			w.record(configMaps.Create(context.Background(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "write-"}}, metav1.CreateOptions{}))
		}
	}()
	return w
}

func (w *Writer) record(created *corev1.ConfigMap, err error) {
	var revision int64
	if err == nil {
		revision, err = strconv.ParseInt(created.ResourceVersion, 10, 64)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed = append(w.failed, fmt.Errorf("%s: %w", time.Now().Format("15:04:05.000"), err))
		return
	}
	w.acknowledged = append(w.acknowledged, write{created.Name, revision})
}

// soFar returns the acknowledged writes, oldest first, and the errors of the others.
func (w *Writer) soFar() ([]write, []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged), slices.Clone(w.failed)
}

// Await waits until one more write is acknowledged, and returns its revision.
func (w *Writer) Await() (revision int64) {
	w.c.T.Helper()
	before, _ := w.soFar()
	Eventually(w.c.T, 2*time.Minute, "an acknowledged write", func() error {
		now, failed := w.soFar()
		if len(now) == len(before) {
			return fmt.Errorf("none yet; the last errors: %v", failed[max(0, len(failed)-3):])
		}
		revision = now[len(now)-1].revision
		return nil
	})
	return revision
}

// Window is a range of revisions that a restore or a recovery has discarded: those above after, and below before.
type Window struct{ After, Before int64 }

// Check fails the test if an acknowledged write is missing outside of the windows, or still exists inside of one. It returns
// the errors of the requests that failed.
func (w *Writer) Check(discarded ...Window) []error {
	t := w.c.T
	t.Helper()
	acknowledged, failed := w.soFar()
	have := strings.Fields(w.c.Kubectl("get", "configmaps", "-o", "jsonpath={.items[*].metadata.name}"))
	var lost, kept []write
	inside := 0
	for _, a := range acknowledged {
		discard := slices.ContainsFunc(discarded, func(d Window) bool { return d.After < a.revision && a.revision < d.Before })
		exists := slices.Contains(have, a.name)
		switch {
		case discard && exists:
			kept = append(kept, a)
		case discard:
			inside++
		case !exists:
			lost = append(lost, a)
		}
	}
	t.Logf("%d writes acknowledged, %d discarded as announced, %d lost; %d requests failed", len(acknowledged), inside, len(lost), len(failed))
	if len(acknowledged) == 0 || len(lost)+len(kept) > 0 {
		t.Errorf("lost: %v\nnot discarded: %v", lost, kept)
	}
	return failed
}

// KeepWriting writes up to 20 times a second until stop is called. stop fails the test if an acknowledged write is lost, and
// returns the errors of the requests that failed.
func (c *Cluster) KeepWriting() (stop func() (failed []error)) {
	w := c.StartWriter(50 * time.Millisecond)
	return func() []error {
		c.T.Helper()
		w.Stop()
		return w.Check()
	}
}

// retryLogger logs the answers that make a client wait. A timeout does not say that it was caused by one.
type retryLogger struct {
	t    *testing.T
	next http.RoundTripper
}

func (l retryLogger) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := l.next.RoundTrip(r)
	if err == nil && response.Header.Get("Retry-After") != "" {
		l.t.Logf("%s: %s, retry after %s s", time.Now().Format("15:04:05.000"), response.Status, response.Header.Get("Retry-After"))
	}
	return response, err
}
