package kube

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// defaultClass marks the StorageClass of claims that name none. The older annotation counts as well.
const (
	defaultClass     = "storageclass.kubernetes.io/is-default-class"
	defaultClassBeta = "storageclass.beta.kubernetes.io/is-default-class"
)

// withDefaultClass returns a copy of the StorageClass o with the annotation that says whether it is the default. It
// returns other objects unchanged, and nil if a class of that name has another provisioner.
//
// A new class becomes the default if there is no other default and no volume yet, because claims without a class may be
// meant for hand-made volumes. After that the user's choice stays.
func (c *Client) withDefaultClass(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if o.GetKind() != "StorageClass" || c.kinds != nil { // users say it themselves
		return o, nil
	}
	classes, err := c.Typed.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the StorageClasses: %w", err)
	}
	volumes, err := c.Typed.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return nil, fmt.Errorf("list the PersistentVolumes: %w", err)
	}
	is := strconv.FormatBool(len(volumes.Items) == 0)
	chosen := ""
	for _, class := range classes.Items {
		switch {
		case class.Name == o.GetName() && class.Provisioner != o.Object["provisioner"]:
			return nil, nil
		case class.Name == o.GetName():
			chosen = class.Annotations[defaultClass]
		case class.Annotations[defaultClass] == "true" || class.Annotations[defaultClassBeta] == "true":
			is = "false"
		}
	}
	o = o.DeepCopy()
	annotations := o.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[defaultClass] = cmp.Or(chosen, is)
	o.SetAnnotations(annotations)
	return o, nil
}
