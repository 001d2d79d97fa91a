package declaration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Update writes f.Cluster, plus the control planes that joined by hand, into the declaration after an apply or a
// restore, and updates the objects that joining needs. It clears an unfinished [Upgrade], and sets [FileAnnotation]
// unless the command runs on a cluster node. If the cluster is not open for joining, it writes only the settings of
// the CSR approver.
func Update(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	var whole *config.Cluster
	err = editConfigMap(ctx, client.Typed, func(cm *corev1.ConfigMap) error {
		declared, err := ReadStoredAsVersion(place, []byte(cm.Data[components.DeclarationKey]), f.Cluster.Kubernetes)
		if err != nil {
			return err
		}
		if whole, err = withJoined(ctx, f, client, declared); err != nil {
			return err
		}
		cm.Data[components.ClusterIDKey] = f.Certs.ClusterID()
		return setDeclaration(cm, whole, f.LocalNode == "")
	})
	if apierrors.IsNotFound(err) { // the cluster is not open for joining
		if err := prepareApprover(ctx, client.Typed, f.Cluster); err != nil {
			return err
		}
		return updateClusterInfo(ctx, client, in)
	}
	if err != nil {
		return err
	}
	in = new(*in)
	in.Cluster = whole
	objects, err := JoinObjects(in, true)
	if err != nil {
		return err
	}
	if err := install.ApplyObjects(ctx, client, in, objects); err != nil {
		return fmt.Errorf("open the cluster for joining: %w", err)
	}
	return nil
}

// updateClusterInfo writes the current CA into cluster-info, if that exists and the keys have ever changed.
func updateClusterInfo(ctx context.Context, client *kube.Client, in *components.Input) error {
	if in.Certs.Serial() == 0 {
		return nil
	}
	_, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespacePublic).Get(ctx, bootstrapapi.ConfigMapClusterInfo, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read cluster-info: %w", err)
	}
	objects, err := in.JoinObjects()
	if err != nil {
		return err
	}
	return client.Apply(ctx, slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return !components.DescribesCAs(o) }))
}

// AnnounceNodes reserves the names and addresses of f.Cluster's nodes in the declaration's ConfigMap before those
// nodes start, so that the certificate approver gives them to no other machine. Nodes that are about to leave stay
// listed. It does nothing if no API server answers.
func AnnounceNodes(ctx context.Context, f *fleet.Fleet) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil // without an API server, nobody gets a certificate
	}
	err = editConfigMap(ctx, client.Typed, func(cm *corev1.ConfigMap) error {
		declared, err := ReadStoredAsVersion(place, []byte(cm.Data[components.DeclarationKey]), f.Cluster.Kubernetes)
		if err != nil {
			return err
		}
		all := *f.Cluster
		all.Nodes = slices.Clone(all.Nodes)
		for _, n := range declared.Nodes {
			if !f.Declares(n.Name) {
				all.Nodes = append(all.Nodes, n)
			}
		}
		facts, err := components.DeclarationData(&all)
		delete(facts, components.DeclarationKey)
		maps.Copy(cm.Data, facts)
		return err
	})
	if apierrors.IsNotFound(err) { // the cluster is not open for joining
		return writeApproverSettings(ctx, client.Typed, f.Cluster)
	}
	return err
}

// setDeclaration replaces the declaration in cm and clears an unfinished upgrade. fromFile says whether slipway apply
// manages the cluster from a file.
func setDeclaration(cm *corev1.ConfigMap, whole *config.Cluster, fromFile bool) error {
	delete(cm.Data, UpgradeKey) // all machines have the declared version now
	if !fromFile {
		delete(cm.Annotations, FileAnnotation)
	} else if cm.Annotations[FileAnnotation] == "" {
		metav1.SetMetaDataAnnotation(&cm.ObjectMeta, FileAnnotation, time.Now().UTC().Format(time.DateOnly))
	}
	return putCluster(cm, whole)
}
