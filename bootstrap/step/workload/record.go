package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
)

const recordKey = "batch.json"

// acceptCommand returns the command that deletes the record. The workloads then count as broken before.
func acceptCommand(f *fleet.Fleet) string {
	return f.CommandLine("kubectl") + " -n kube-system delete configmap " + layout.GateConfigMap
}

// record describes a batch that has not passed its gate. It is kept in the cluster from before the drain, so that no
// later run takes the damage of the batch for something that was broken before.
type record struct {
	Nodes     map[string]boot `json:"nodes"`
	Changed   time.Time       `json:"changed,omitzero"` // when [Gate.Pass] began, if there are checks
	Workloads []baseline      `json:"workloads"`
}

// names returns the sorted names of the batch's nodes.
func (r *record) names() []string {
	return sanitize.Lines(slices.Sorted(maps.Keys(r.Nodes)), len(r.Nodes))
}

// covers reports whether all of nodes belong to the batch. It is false for a nil record.
func (r *record) covers(nodes []string) bool {
	return r != nil && !slices.ContainsFunc(nodes, func(name string) bool {
		_, has := r.Nodes[name]
		return !has
	})
}

// merge adds a later measurement of the batch's nodes. Of two baselines, the one with more pods stays.
func (r *record) merge(baselines []baseline, boots map[string]boot) {
	for name, now := range boots {
		// After a reboot, the pods must still be told from those of the earlier boot.
		if before, known := r.Nodes[name]; !known || before.ID == now.ID {
			r.Nodes[name] = now
		}
	}
	for _, b := range baselines {
		i := slices.IndexFunc(r.Workloads, func(o baseline) bool { return o.workload == b.workload })
		if i < 0 {
			r.Workloads = append(r.Workloads, b)
		} else if b.Available > r.Workloads[i].Available {
			r.Workloads[i] = b
		}
	}
}

// loadRecord returns the cluster's record, or nil if there is none.
func loadRecord(ctx context.Context, f *fleet.Fleet, client *kube.Client) (*record, error) {
	configMaps := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	o, err := configMaps.Get(ctx, layout.GateConfigMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the ConfigMap %s: %w", layout.GateConfigMap, err)
	}
	r := new(record)
	if json.Unmarshal([]byte(o.Data[recordKey]), r) != nil || len(r.Nodes) == 0 {
		return nil, exit.New(exit.Failed,
			"the ConfigMap kube-system/"+layout.GateConfigMap+" is not as Slipway writes it",
			"make sure that your workloads are available, and delete it: "+acceptCommand(f))
	}
	return r, nil
}

// save creates or replaces the cluster's record.
func (r *record) save(ctx context.Context, client *kube.Client) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	o := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: layout.GateConfigMap}, Data: map[string]string{recordKey: string(text)},
	}
	configMaps := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	if _, err = configMaps.Create(ctx, o, metav1.CreateOptions{}); apierrors.IsAlreadyExists(err) {
		_, err = configMaps.Update(ctx, o, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("write the ConfigMap %s: %w", layout.GateConfigMap, err)
	}
	return nil
}

// deleteRecord deletes the cluster's record. A missing one is not an error.
func deleteRecord(ctx context.Context, client *kube.Client) error {
	configMaps := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	err := configMaps.Delete(ctx, layout.GateConfigMap, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete the ConfigMap %s: %w", layout.GateConfigMap, err)
	}
	return nil
}
