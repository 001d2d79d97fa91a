package kube

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/layout"
)

// withFormerDirectories returns the admission policy of the volume helper with the directories that hold volumes and
// are no longer in the cluster file, so that those volumes can be deleted. It returns any other object as it is.
func (c *Client) withFormerDirectories(
	ctx context.Context, o *unstructured.Unstructured,
) (*unstructured.Unstructured, error) {
	if o.GetKind() != "ValidatingAdmissionPolicy" || o.GetName() != layout.VolumeHelperPolicy {
		return o, nil
	}
	volumes, err := c.Typed.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the PersistentVolumes: %w", err)
	}
	list, _, err := unstructured.NestedSlice(o.Object, "spec", "variables")
	if err != nil {
		return nil, err
	}
	variables := map[any]map[string]any{}
	for _, v := range list {
		variables[v.(map[string]any)["name"]] = v.(map[string]any)
	}
	var former []string
	for _, v := range volumes.Items {
		folder := ""
		if v.Spec.Local != nil {
			folder = v.Spec.Local.Path
		} else if v.Spec.HostPath != nil {
			folder = v.Spec.HostPath.Path
		}
		dir := strconv.Quote(path.Dir(folder))
		if v.Annotations["pv.kubernetes.io/provisioned-by"] == layout.LocalProvisioner &&
			!strings.Contains(fmt.Sprint(variables["directories"]["expression"]), dir) {
			former = append(former, dir)
		}
	}
	slices.Sort(former)
	variables["formerDirectories"]["expression"] = "[" + strings.Join(slices.Compact(former), ", ") + "]"
	o = o.DeepCopy()
	return o, unstructured.SetNestedSlice(o.Object, list, "spec", "variables")
}
