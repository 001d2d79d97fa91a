// Package declaration reads and writes the cluster's declaration: its cluster file, as the cluster itself keeps it. It is in the API of every
// cluster that machines can join, and on the disk of every control plane that was made by hand.
package declaration

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Read reads the declaration from the API, with the bundle at that path. It contains the control planes that joined, but no workers that did.
func Read(ctx context.Context, client kubernetes.Interface, bundle string) (*config.Cluster, error) {
	kept, err := ConfigMap(ctx, client)
	if err != nil {
		return nil, err
	}
	return FromConfigMap(kept, bundle)
}

// FromConfigMap reads the declaration from its ConfigMap, with the bundle at that path.
func FromConfigMap(kept *corev1.ConfigMap, bundle string) (*config.Cluster, error) {
	return ReadStored(place, []byte(kept.Data[components.DeclarationKey]), bundle)
}

// place is where the API keeps the declaration, for errors.
const place = "ConfigMap " + metav1.NamespaceSystem + "/" + layout.DeclarationConfigMap

// ConfigMap reads the ConfigMap with the declaration, and an unfinished upgrade beside it. The error is apierrors.IsNotFound if the cluster
// is not open for joining.
func ConfigMap(ctx context.Context, client kubernetes.Interface) (*corev1.ConfigMap, error) {
	kept, err := client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, layout.DeclarationConfigMap, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read the cluster's declaration: %w", err)
	}
	return kept, nil
}

// Complete checks and completes a changed cluster, as if it came from a file.
func Complete(c *config.Cluster) (*config.Cluster, error) {
	return CompleteAs(fleet.DraftName, c, c.Bundle)
}

// Change changes the declaration in the API. If somebody else changes it at the same time, change is called again with the new one.
func Change(ctx context.Context, client kubernetes.Interface, change func(*config.Cluster) error) error {
	return Edit(ctx, client, func(c *config.Cluster, _ *corev1.ConfigMap) error { return change(c) })
}

// Edit is Change, and can also change what the ConfigMap holds beside the declaration.
func Edit(ctx context.Context, client kubernetes.Interface, change func(*config.Cluster, *corev1.ConfigMap) error) error {
	return editConfigMap(ctx, client, func(kept *corev1.ConfigMap) error {
		c, err := FromConfigMap(kept, "")
		if err != nil {
			return err
		}
		if err := change(c, kept); err != nil {
			return err
		}
		return putCluster(kept, c)
	})
}

// putCluster writes the declaration of c into its ConfigMap. What stands beside it stays.
func putCluster(kept *corev1.ConfigMap, c *config.Cluster) error {
	declaration, err := components.DeclarationData(c)
	maps.Copy(kept.Data, declaration)
	return err
}

// editConfigMap changes the ConfigMap, and tries again after a conflict. It writes nothing if change changed nothing.
func editConfigMap(ctx context.Context, client kubernetes.Interface, change func(*corev1.ConfigMap) error) error {
	configs := client.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		before, err := configs.Get(ctx, layout.DeclarationConfigMap, metav1.GetOptions{})
		if err != nil {
			return err
		}
		after := before.DeepCopy()
		if err := change(after); err != nil {
			return err
		}
		if equality.Semantic.DeepEqual(before, after) {
			return nil
		}
		_, err = configs.Update(ctx, after, metav1.UpdateOptions{FieldManager: kube.FieldManager})
		return err
	})
	if err != nil {
		return fmt.Errorf("change the cluster's declaration: %w", err)
	}
	return nil
}

// JoinObjects lists the objects that machines need to join the cluster of in. If declared, it leaves out the declaration: it is in the API
// already, and a machine may be joining with it.
func JoinObjects(in *components.Input, declared bool) ([]*unstructured.Unstructured, error) {
	objects, err := in.JoinObjects()
	if !declared {
		return objects, err
	}
	return slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() == "ConfigMap" && o.GetName() == layout.DeclarationConfigMap
	}), err
}
