package traffic

import (
	"context"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// findLostWrites returns the acknowledged writes that are missing or wrong in there.
func findLostWrites(entries []entry, there []corev1.ConfigMap) (lost []string) {
	byName := map[string]*corev1.ConfigMap{}
	for i := range there {
		byName[there[i].Name] = &there[i]
	}
	for _, e := range entries {
		got := byName[e.name]
		if got == nil {
			if e.acked > 0 {
				lost = append(lost, fmt.Sprintf("%s: number %d was acknowledged, and it is gone", e.name, e.acked))
			}
			continue
		}
		if wrong := compare(e, got); wrong != "" {
			lost = append(lost, wrong)
		} else if number, _ := strconv.ParseInt(got.Data[numberKey], 10, 64); number > e.attempted { // compare has read it
			lost = append(lost, fmt.Sprintf("%s: number %d was the last that was sent, and it holds %d", e.name, e.attempted, number))
		}
	}
	return lost
}

// Verification is the result of [APILoad.Verify].
type Verification struct {
	Writes Writes
	Watch  Watch
	Loss   *Loss // nil unless etcd was restored to an earlier state
}

// Verify checks that the cluster still has every acknowledged write, and that the watch delivered each one. Call it
// after [APILoad.Run] has returned. client may use any API server.
func (a *APILoad) Verify(ctx context.Context, client kubernetes.Interface) Verification {
	all := a.ledger.snapshot()
	out := Verification{Writes: Writes{Acknowledged: len(all.acks), Unknown: all.unknown, Stale: all.stale, Backwards: all.backwards}}
	list, err := client.CoreV1().ConfigMaps(Namespace).List(ctx, metav1.ListOptions{})
	switch {
	case err != nil:
		out.Writes.Unchecked = "list what was written: " + err.Error()
	case all.era.number == 0:
		out.Writes.Lost = findLostWrites(all.entries, list.Items)
	default:
		lost, loss := all.outlived(list.Items, a.rec.Offset)
		out.Writes.Lost, out.Loss = append(lost, findLostWrites(all.ofEra(), list.Items)...), loss
	}
	if a.watch == nil {
		out.Watch = Watch{Unchecked: "there was no watch"}
		return out
	}
	out.Watch = a.watch.settle(ctx, all.acks)
	return out
}
