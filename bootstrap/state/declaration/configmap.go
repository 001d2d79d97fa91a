package declaration

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Read gets the declaration from the API and parses it, with bundle as the path of its bundle. The result has the
// control planes that joined by hand, but not such workers.
func Read(ctx context.Context, client kubernetes.Interface, bundle string) (*config.Cluster, error) {
	cm, err := GetConfigMap(ctx, client)
	if err != nil {
		return nil, err
	}
	return FromConfigMap(cm, bundle)
}

// FromConfigMap parses the declaration in cm, with bundle as the path of its bundle.
func FromConfigMap(cm *corev1.ConfigMap, bundle string) (*config.Cluster, error) {
	return ReadStored(place, []byte(cm.Data[components.DeclarationKey]), bundle)
}

// place names the declaration's ConfigMap in errors.
const place = "ConfigMap " + metav1.NamespaceSystem + "/" + layout.DeclarationConfigMap

// GetConfigMap gets from the API the ConfigMap that holds the declaration and any unfinished [Upgrade]. The error
// satisfies apierrors.IsNotFound if the cluster is not open for joining.
func GetConfigMap(ctx context.Context, client kubernetes.Interface) (*corev1.ConfigMap, error) {
	cm, err := getIfOpen(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's declaration: %w", err)
	}
	return cm, nil
}

// getIfOpen gets the ConfigMap. One without a declaration counts as not found.
func getIfOpen(ctx context.Context, client kubernetes.Interface) (*corev1.ConfigMap, error) {
	cm, err := client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, layout.DeclarationConfigMap, metav1.GetOptions{})
	if err == nil && !hasDeclaration(cm) {
		return nil, apierrors.NewNotFound(corev1.Resource("configmaps"), layout.DeclarationConfigMap)
	}
	return cm, err
}

// Change reads the declaration from the API, lets change modify it, and writes it back if it differs. After a
// conflicting write, it calls change again with the newer declaration.
func Change(ctx context.Context, client kubernetes.Interface, change func(*config.Cluster) error) error {
	return Edit(ctx, client, func(c *config.Cluster, _ *corev1.ConfigMap) error { return change(c) })
}

// Edit is like [Change], but change may also modify the other data of the ConfigMap.
func Edit(ctx context.Context, client kubernetes.Interface, change func(*config.Cluster, *corev1.ConfigMap) error) error {
	return editConfigMap(ctx, client, func(cm *corev1.ConfigMap) error {
		c, err := FromConfigMap(cm, "")
		if err != nil {
			return err
		}
		if err := change(c, cm); err != nil {
			return err
		}
		return putCluster(cm, c)
	})
}

// putCluster writes c into cm as the declaration. Other data of cm stays.
func putCluster(cm *corev1.ConfigMap, c *config.Cluster) error {
	declaration, err := components.DeclarationData(c)
	maps.Copy(cm.Data, declaration)
	return err
}

// editConfigMap changes the ConfigMap, and tries again after a conflict. It writes nothing if change changed nothing.
func editConfigMap(ctx context.Context, client kubernetes.Interface, change func(*corev1.ConfigMap) error) error {
	configs := client.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		before, err := getIfOpen(ctx, client)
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
