package power

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/distro/kube/lost"
	"github.com/slipway/slipway/internal/kube"
	"github.com/slipway/slipway/internal/spec"
)

// Loss is what Lost has done.
type Loss struct {
	Node    string   `json:"node"`
	Deleted []string `json:"deleted"` // pods, as "namespace/name"
}

// Lost takes a node out of service on the operator's word, which agree asks for. It refuses at any sign of life. Idempotent.
func Lost(ctx context.Context, f *fleet.Fleet, name string, agree func() error) (*Loss, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return nil, err
	}
	if _, err := silentNode(ctx, client, name); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(f.Cluster.Nodes, func(n spec.Node) bool { return n.Name == name }); i >= 0 {
		if err := guardOff(ctx, f, f.Cluster.Nodes[i]); err != nil {
			return nil, err
		}
	}
	if err := agree(); err != nil {
		return nil, err
	}
	loss := &Loss{Node: name}
	return loss, retry.RetryOnConflict(retry.DefaultRetry, func() error {
		n, err := silentNode(ctx, client, name) // it may have come back during the question
		if err == nil {
			loss.Deleted, err = lost.Declare(ctx, client.Typed.CoreV1(), n)
		}
		return err
	})
}

func silentNode(ctx context.Context, client *kube.Client, name string) (*corev1.Node, error) {
	n, err := client.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read node %s: %w; slipway status lists the nodes", name, err)
	}
	if lost.Ready(n) != corev1.ConditionUnknown {
		return nil, fleet.Unfit(name, "its kubelet has sent a heartbeat within the last minute, so nothing was changed", "switch the machine off, wait a minute, and run this again")
	}
	return n, nil
}

// guardOff refuses a machine that is on. Pods go on running without a kubelet.
func guardOff(ctx context.Context, f *fleet.Fleet, n spec.Node) error {
	if n.BMC != nil {
		if s, err := read(ctx, n); err == nil && s.Power != bmc.Off { // a BMC that does not answer is why this command exists
			return fleet.Unfit(n.Name, "its BMC reports that the machine is not off, so nothing was changed", "slipway power off "+n.Name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if f.Here == "" && f.NewMachine(n).Reach(ctx) == nil {
		return fleet.Unfit(n.Name, "the machine answers over SSH, and its pods may still run, so nothing was changed", "start its kubelet, or switch the machine off")
	}
	return nil
}
