package traffic

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/slipway/slipway/internal/drill/report"
)

const (
	// DatabaseReplicas is the number of pods of a [Database].
	DatabaseReplicas = 3

	databaseName = "database"
	// databaseStartSeconds is how long a pod takes to become ready, like one that catches up with its peers.
	databaseStartSeconds = 20
	countInterval        = 500 * time.Millisecond
)

// Database is a StatefulSet that stands for a replicated database. Each pod has a node and a local volume of its own.
// It has no disruption budget.
type Database struct{ client kubernetes.Interface }

// CreateDatabase creates the StatefulSet through client, with volumes of that StorageClass. The result counts its pods
// through a. [DeployCanary] must have been called.
func CreateDatabase(
	ctx context.Context, client kubernetes.Interface, a Access, image, class string,
) (*Database, error) {
	pod := Canary{Image: image}.deployment().Spec.Template
	pod.Labels = map[string]string{"app": databaseName}
	pod.Spec.TopologySpreadConstraints, pod.Spec.Affinity = nil, onePerNode(pod.Labels)
	c := &pod.Spec.Containers[0]
	c.ReadinessProbe.InitialDelaySeconds = databaseStartSeconds
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "data", MountPath: "/data"})
	_, err := client.AppsV1().StatefulSets(Namespace).Create(ctx, &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: databaseName, Labels: marks()},
		Spec: appsv1.StatefulSetSpec{
			Replicas: new(int32(DatabaseReplicas)), PodManagementPolicy: appsv1.ParallelPodManagement,
			Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}, Template: pod,
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{
				ObjectMeta: metav1.ObjectMeta{Name: "data"},
				Spec: corev1.PersistentVolumeClaimSpec{
					StorageClassName: &class, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
					Resources: corev1.VolumeResourceRequirements{
						Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")},
					},
				},
			}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("create a StatefulSet: %w", err)
	}
	own, err := newPersistentClient(a)
	return &Database{own}, err
}

// onePerNode returns the affinity that keeps the pods with these labels on different nodes.
func onePerNode(labels map[string]string) *corev1.Affinity {
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: labels},
		}},
	}}
}

// countReady returns how many pods are Ready and not being deleted.
func (d *Database) countReady(ctx context.Context) (ready int, err error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	pods, err := d.client.CoreV1().Pods(Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + databaseName})
	if err != nil {
		return 0, err
	}
	for _, p := range pods.Items {
		if p.DeletionTimestamp == nil && podutils.IsPodReady(&p) {
			ready++
		}
	}
	return ready, nil
}

// CheckReady returns an error unless all pods are Ready.
func (d *Database) CheckReady(ctx context.Context) error {
	ready, err := d.countReady(ctx)
	if err == nil && ready < DatabaseReplicas {
		return fmt.Errorf("%d of %d pods are ready; each needs a worker that takes pods", ready, DatabaseReplicas)
	}
	return err
}

// Follow counts the Ready pods twice a second until ctx ends, and notes the counts in result. A count that fails is
// left out.
func (d *Database) Follow(ctx context.Context, rec *report.Recorder, result *report.Database) {
	for {
		if ready, err := d.countReady(ctx); err == nil {
			result.Note(ready, rec.Offset(time.Now()))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(countInterval):
		}
	}
}
