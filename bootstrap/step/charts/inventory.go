package charts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// A ConfigMap in kube-system lists Slipway's releases in their order, one "namespace/name" on each line.
const inventoryName, inventoryKey = "slipway-charts", "releases"

// readInventory sets c.inventory and c.leaving.
func (c *Charts) readInventory(ctx context.Context, client *kube.Client) error {
	stored, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, inventoryName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the list of releases: %w", err)
	}
	c.inventory, c.leaving = strings.Fields(stored.Data[inventoryKey]), nil
	for _, id := range slices.Backward(c.inventory) {
		namespace, name, _ := strings.Cut(id, "/")
		if len(validation.IsDNS1123Label(namespace))+len(validation.IsDNS1123Subdomain(name)) > 0 {
			return fmt.Errorf("the list of releases is damaged; correct it: kubectl edit configmap -n %s %s",
				metav1.NamespaceSystem, inventoryName)
		}
		if !slices.ContainsFunc(c.declared, func(r *release) bool { return r.id() == id }) {
			c.leaving = append(c.leaving, &release{Chart: config.Chart{Namespace: namespace, Name: name, Wait: true}})
		}
	}
	return nil
}

// wantedInventory returns the declared releases, and then those that are still to be uninstalled.
func (c *Charts) wantedInventory() (ids []string) {
	for _, r := range c.declared {
		ids = append(ids, r.id())
	}
	for _, r := range slices.Backward(c.leaving) {
		ids = append(ids, r.id())
	}
	return ids
}

// isUnlisted reports whether the inventory lacks a declared release, or has another order.
func (c *Charts) isUnlisted() bool {
	return len(c.declared) > 0 && !slices.Equal(c.inventory, c.wantedInventory())
}

func (c *Charts) writeInventory(ctx context.Context, client *kube.Client) (err error) {
	ids := c.wantedInventory()
	switch {
	case slices.Equal(ids, c.inventory):
	case len(ids) == 0:
		err = client.DeleteConfigMap(ctx, metav1.NamespaceSystem, inventoryName)
	default:
		_, err = client.ApplyOne(ctx, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "v1", "kind": "ConfigMap",
			"metadata": map[string]any{"namespace": metav1.NamespaceSystem, "name": inventoryName},
			"data":     map[string]any{inventoryKey: strings.Join(ids, "\n") + "\n"},
		}})
	}
	if err == nil {
		c.inventory = ids
	}
	return err
}
