package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/pki"
)

// extendedAnnotation is on the Node of a machine that has extended CAs. Its value is the serial of the extension.
const extendedAnnotation = "slipway.dev/ca-serial"

func (u *Upgrade) readExtension(ctx context.Context, client *kube.Client) (pki.Extension, error) {
	cm, err := declaration.GetConfigMap(ctx, client.Typed)
	if err != nil {
		return pki.Extension{}, err
	}
	return declaration.ReadExtension(cm)
}

// publishExtension offers the CA certificates e of this control plane to the other machines, and adds those that lack
// them to result.
func (u *Upgrade) publishExtension(ctx context.Context, client *kube.Client, e pki.Extension, result *Extended) error {
	if err := declaration.PublishExtension(ctx, client.Typed, e); err != nil {
		return err
	}
	if err := markExtended(ctx, client, u.fleet.LocalNode, e.Serial); err != nil {
		return err
	}
	published, err := u.readExtension(ctx, client)
	if err != nil {
		return err
	}
	nodes, err := client.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	result.ControlPlanes, result.Workers = listUnextended(nodes.Items, published)
	return nil
}

// listUnextended returns the names of the nodes that lack e. A machine that joined later has it from the start.
func listUnextended(nodes []corev1.Node, e pki.Extension) (controlPlanes, workers []string) {
	for _, n := range nodes {
		serial, err := strconv.Atoi(n.Annotations[extendedAnnotation])
		if err == nil && serial >= e.Serial || n.CreationTimestamp.After(e.Time) {
			continue
		}
		if _, is := n.Labels[layout.ControlPlaneRole]; is {
			controlPlanes = append(controlPlanes, n.Name)
		} else {
			workers = append(workers, n.Name)
		}
	}
	return controlPlanes, workers
}

func markExtended(ctx context.Context, client *kube.Client, name string, serial int) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d"}}}`, extendedAnnotation, serial)
	_, err := client.Typed.CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		return fmt.Errorf("note the extension on this machine's Node: %w", err)
	}
	return nil
}

// applyCAObjects updates the API's objects that tell of the CAs. During an upgrade, it leaves pods to its last step.
func (u *Upgrade) applyCAObjects(ctx context.Context, client *kube.Client) error {
	in, err := desired.Read(ctx, u.fleet, nil)
	if err != nil {
		return err
	}
	objects, err := u.allObjects(ctx, in, client)
	if err != nil {
		return err
	}
	return client.Apply(ctx, slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return !components.DescribesCAs(o) || u.declared != nil && o.GetKind() == "DaemonSet"
	}))
}
