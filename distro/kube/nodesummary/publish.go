package nodesummary

import (
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/klog/v2"
)

const (
	// interval is the shortest time between two writes.
	interval = time.Second
	// resync is how soon somebody else's change of the summary is undone.
	resync = 30 * time.Second
)

// Publish keeps the summary up to date until ctx ends. It calls listNodes every second, so that function should read
// a synced cache. Publish logs errors and tries again. Several publishers may run at once.
func Publish(ctx context.Context, namespaces coreclient.NamespaceInterface, listNodes func() ([]*corev1.Node, error)) {
	var published map[string]string
	var publishedAt time.Time
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		nodes, err := listNodes()
		if err != nil {
			klog.ErrorS(err, "Failed to list the Nodes")
			return
		}
		summary := summarize(nodes)
		if maps.Equal(summary, published) && time.Since(publishedAt) < resync {
			return
		}
		if err := write(ctx, namespaces, summary); err != nil {
			klog.ErrorS(err, "Failed to write the summary of Nodes", "namespace", Namespace)
			published = nil // the write may have happened
			return
		}
		published, publishedAt = summary, time.Now()
	}, interval)
}

// write replaces the summary if it differs. It keeps all other annotations.
func write(ctx context.Context, namespaces coreclient.NamespaceInterface, summary map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, resync)
	defer cancel()
	namespace, err := namespaces.Get(ctx, Namespace, metav1.GetOptions{})
	if err != nil {
		return err
	}
	annotations := maps.Clone(summary)
	for key, value := range namespace.Annotations {
		if key != Addresses && key != TaintedControlPlanes {
			annotations[key] = value
		}
	}
	if maps.Equal(annotations, namespace.Annotations) {
		return nil
	}
	namespace.Annotations = annotations
	_, err = namespaces.Update(ctx, namespace, metav1.UpdateOptions{})
	return err
}
