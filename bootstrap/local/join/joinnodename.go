package join

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki/access"
)

// localNode returns the node that this machine becomes. It refuses labels that a kubelet may not set.
func (o Options) localNode(l fleet.Local) (n config.Node, err error) {
	n = config.Node{Name: o.Node, Role: config.Worker, Address: o.Address, SecondaryAddress: o.SecondaryAddress, Labels: o.Labels, Taints: o.Taints}
	if n.DataDirectory, err = cleanDataDirectory(o.DataDirectory); err != nil {
		return n, err
	}
	if o.ControlPlane {
		n.Role = config.ControlPlane
		if n.Taints == nil {
			n.Taints = []config.Taint{declaration.ControlPlaneTaint}
		}
	}
	if n, err = declaration.CompleteLocalNode(l, n, o.Endpoint); err != nil {
		return n, err
	}
	for key := range n.Labels {
		if !components.KubeletMaySetLabel(key) {
			return n, fleet.FlagErrorf("label",
				"a node may not give itself the label %s; once it has joined, on a control plane: kubectl label node %s %s=%s",
				key, n.Name, key, n.Labels[key])
		}
	}
	return n, err
}

// guardName refuses a node name that another machine has, because two kubelets would share one Node. It also refuses a
// new name for a machine that is in the cluster already.
func guardName(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface) error {
	switch {
	case m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.Node == m.Node.Name:
		return nil // another attempt of this machine
	case m.Facts.Cluster == f.Certs.ClusterID():
		return fleet.UnfitError(m.Node.Name, "this machine is in the cluster already, as node "+m.Facts.Node,
			"join with --node-name "+m.Facts.Node+" to finish or repair it, or take it out first: slipway reset")
	case m.Facts.Cluster != "":
		return nil // preflight says what is wrong
	}
	_, err := client.CoreV1().Nodes().Get(ctx, m.Node.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("ask whether a node %s exists: %w", m.Node.Name, err)
	}
	return nameTaken(m.Node.Name)
}

// guardNotRevoked refuses the name of a worker that was removed or revoked, because its kubelet could not register. m
// must have the kubelet's certificate. Other failures are left to the wait for the Node.
func guardNotRevoked(ctx context.Context, m *fleet.Machine) error {
	client, err := m.KubeletClient()
	if err != nil {
		return err
	}
	_, err = client.Typed.CoreV1().Nodes().Get(ctx, m.Node.Name, metav1.GetOptions{})
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), access.Reason) {
		return nil
	}
	return fleet.UnfitError(m.Node.Name, "the cluster denies this name, because a node that had it was removed or revoked",
		"run slipway reset, and join by another --node-name. Or, if nobody has kept that node's key, have an "+
			"administrator run slipway certs revoke --undo node/"+m.Node.Name+", and join again")
}

func addressTaken(n, other config.Node) error {
	return fleet.UnfitError(n.Name, fmt.Sprintf("its address %s is that of node %s", n.Address, other.Name),
		"if this is that machine, it is in the cluster already; if not, join with its own address among the nodes, by --address")
}

func nameTaken(name string) error {
	return fleet.UnfitError(name, "the cluster has a node of this name already",
		"join by another --node-name; or, if that machine is gone for good, kubectl delete node "+name)
}
