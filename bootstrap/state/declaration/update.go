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

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
)

// Update writes the cluster as it is after an apply or a restore into its declaration, with the machines that joined. It also notes whether
// a cluster file elsewhere looks after the cluster. It does nothing if the cluster is not open for joining.
func Update(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	var whole *config.Cluster
	err = editConfigMap(ctx, client.Typed, func(kept *corev1.ConfigMap) error {
		declared, err := ReadPast(place, []byte(kept.Data[components.DeclarationKey]), f.Cluster.Kubernetes)
		if err != nil {
			return err
		}
		if whole, err = withJoined(ctx, f, client, declared); err != nil {
			return err
		}
		kept.Data[components.ClusterIDKey] = f.Certs.ClusterID()
		return setDeclaration(kept, whole, f.LocalNode == "")
	})
	if apierrors.IsNotFound(err) { // the cluster is not open for joining
		return nil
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
	if err := install.PutObjects(ctx, client, in, objects); err != nil {
		return fmt.Errorf("open the cluster for joining: %w", err)
	}
	return nil
}

// AnnounceNodes tells the approver of certificates which nodes there will be, before their machines run: nobody else can get certificates
// for their names and addresses meanwhile. Nodes that are about to leave stay listed.
func AnnounceNodes(ctx context.Context, f *fleet.Fleet) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil // without an API server, nobody gets a certificate
	}
	err = editConfigMap(ctx, client.Typed, func(kept *corev1.ConfigMap) error {
		declared, err := ReadPast(place, []byte(kept.Data[components.DeclarationKey]), f.Cluster.Kubernetes)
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
		maps.Copy(kept.Data, facts)
		return err
	})
	if apierrors.IsNotFound(err) { // the cluster is not open for joining
		return nil
	}
	return err
}

// setDeclaration replaces the declaration, and ends an upgrade by hand. file says whether a cluster file elsewhere looks after the cluster.
func setDeclaration(kept *corev1.ConfigMap, whole *config.Cluster, file bool) error {
	delete(kept.Data, UpgradeKey) // all machines have the declared version now
	if !file {
		delete(kept.Annotations, FileAnnotation)
	} else if kept.Annotations[FileAnnotation] == "" {
		metav1.SetMetaDataAnnotation(&kept.ObjectMeta, FileAnnotation, time.Now().UTC().Format(time.DateOnly))
	}
	return putCluster(kept, whole)
}
