package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
)

const (
	canary     = "canary"
	canaryPort = 80
	healthPort = 8080
	readyPort  = 8181

	// CanaryReplicas is the number of replicas of the canary.
	CanaryReplicas = 2
)

// Canary configures the test workload of a drill: a Deployment with a Service, a disruption budget, a readiness probe
// and a graceful shutdown. It runs CoreDNS, whose image every node has, and uses only its health endpoints.
type Canary struct {
	Image           string
	Replicas        int32
	OnControlPlanes bool     // tolerate control planes, for clusters with fewer than two workers
	AvoidNodes      []string // nodes where the canary must not run
}

func marks() map[string]string {
	return map[string]string{"app.kubernetes.io/managed-by": "slipway", "app.kubernetes.io/part-of": Namespace}
}

func labels() map[string]string { return map[string]string{"app": canary} }

func named() metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: canary, Namespace: Namespace, Labels: marks()}
}

func (c Canary) config() *corev1.ConfigMap {
	corefile := fmt.Sprintf(".:5353 {\n    health :%d {\n        lameduck 8s\n    }\n    ready :%d\n}\n",
		healthPort, readyPort)
	return &corev1.ConfigMap{ObjectMeta: named(), Data: map[string]string{"Corefile": corefile}}
}

func (c Canary) service() *corev1.Service {
	return &corev1.Service{ObjectMeta: named(), Spec: corev1.ServiceSpec{
		Selector: labels(), Ports: []corev1.ServicePort{{Port: canaryPort, TargetPort: intstr.FromInt32(healthPort)}},
	}}
}

func (c Canary) budget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: named(), Spec: policyv1.PodDisruptionBudgetSpec{
		MinAvailable: ptr.To(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: labels()},
	}}
}

func (c Canary) deployment() *appsv1.Deployment {
	pod := corev1.PodSpec{
		AutomountServiceAccountToken: ptr.To(false), TerminationGracePeriodSeconds: ptr.To(int64(20)),
		Containers: []corev1.Container{{
			Name: canary, Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent,
			Command:      []string{"/usr/local/bin/coredns", "-conf", "/etc/coredns/Corefile"},
			VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: "/etc/coredns", ReadOnly: true}},
			Resources: corev1.ResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("30Mi")},
				Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("128Mi")},
			},
			ReadinessProbe: &corev1.Probe{
				PeriodSeconds: 1, FailureThreshold: 3, TimeoutSeconds: 2,
				ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/ready", Port: intstr.FromInt32(readyPort)}},
			},
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
		Volumes: []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{
			ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: canary}},
		}}},
		// Where a node is drained, better two on one than one on none.
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{
			MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector: &metav1.LabelSelector{MatchLabels: labels()},
		}},
	}
	if c.OnControlPlanes {
		pod.Tolerations = []corev1.Toleration{{Key: layout.ControlPlaneRole, Operator: corev1.TolerationOpExists}}
	}
	if len(c.AvoidNodes) > 0 {
		pod.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{{
				Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpNotIn, Values: c.AvoidNodes,
			}}}},
		}}}
	}
	return &appsv1.Deployment{ObjectMeta: named(), Spec: appsv1.DeploymentSpec{
		Replicas: ptr.To(c.Replicas), Selector: &metav1.LabelSelector{MatchLabels: labels()},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels()}, Spec: pod},
	}}
}

// address is where the Service answers on its own address.
func address(s *corev1.Service) string {
	return "http://" + net.JoinHostPort(s.Spec.ClusterIP, fmt.Sprint(canaryPort)) + "/health"
}

// ErrTerminating means that the drill's namespace is still being deleted. The caller should try again.
var ErrTerminating = errors.New("is still being emptied")

// DeleteNamespace starts to delete [Namespace] and does not wait. It returns [ErrTerminating] while the namespace exists, and nil
// once it is gone. It refuses to delete a namespace of that name that no drill created.
func DeleteNamespace(ctx context.Context, client kubernetes.Interface) error {
	ns, err := client.CoreV1().Namespaces().Get(ctx, Namespace, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if ns.Labels["app.kubernetes.io/part-of"] != Namespace {
		return ErrForeignNamespace
	}
	if ns.DeletionTimestamp == nil {
		if err := client.CoreV1().Namespaces().Delete(ctx, Namespace, metav1.DeleteOptions{}); err != nil &&
			!apierrors.IsNotFound(err) {
			return err
		}
		// Nobody asks the canary any more: it need not wait for those who might.
		now := metav1.DeleteOptions{GracePeriodSeconds: ptr.To(int64(0))}
		if err := client.CoreV1().Pods(Namespace).DeleteCollection(ctx, now, metav1.ListOptions{}); err != nil &&
			!apierrors.IsNotFound(err) {
			return err
		}
	}
	return fmt.Errorf("namespace %s %w", Namespace, ErrTerminating)
}

// ErrForeignNamespace is the error about a namespace called [Namespace] that no drill made.
var ErrForeignNamespace error = exit.New(exit.Failed, "the cluster has a namespace "+Namespace+" that no drill made",
	"a drill puts all that it needs into a namespace of that name, and removes it afterwards: rename yours, or delete it")

// DeployCanary creates [Namespace] and the canary in it, and returns the URL of the canary's Service. It does not wait for
// the pods.
func DeployCanary(ctx context.Context, client kubernetes.Interface, c Canary) (string, error) {
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: Namespace, Labels: marks()}}
	ns.Labels["pod-security.kubernetes.io/enforce"] = "baseline" // the cluster's default may be stricter
	if _, err := client.CoreV1().Namespaces().Create(ctx, ns, metav1.CreateOptions{}); err != nil {
		return "", fmt.Errorf("namespace %s: %w", Namespace, err)
	}
	if _, err := client.CoreV1().ConfigMaps(Namespace).Create(ctx, c.config(), metav1.CreateOptions{}); err != nil {
		return "", fmt.Errorf("canary: %w", err)
	}
	if _, err := client.AppsV1().Deployments(Namespace).Create(ctx, c.deployment(), metav1.CreateOptions{}); err != nil {
		return "", fmt.Errorf("canary: %w", err)
	}
	if _, err := client.PolicyV1().PodDisruptionBudgets(Namespace).Create(ctx, c.budget(), metav1.CreateOptions{}); err != nil {
		return "", fmt.Errorf("canary: %w", err)
	}
	service, err := client.CoreV1().Services(Namespace).Create(ctx, c.service(), metav1.CreateOptions{})
	if err != nil {
		return "", fmt.Errorf("canary: %w", err)
	}
	return address(service), nil
}

// CheckCanary returns an error unless all replicas of the canary are available.
func CheckCanary(ctx context.Context, client kubernetes.Interface) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	d, err := client.AppsV1().Deployments(Namespace).Get(ctx, canary, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if d.Status.ObservedGeneration < d.Generation || d.Status.AvailableReplicas < *d.Spec.Replicas {
		return fmt.Errorf("%d of %d replicas are available", d.Status.AvailableReplicas, *d.Spec.Replicas)
	}
	return nil
}

// SetCanaryImage sets the image of the canary's Deployment. An upgrade needs this, because upgraded nodes delete the old
// image.
func SetCanaryImage(ctx context.Context, client kubernetes.Interface, image string) error {
	patch := fmt.Appendf(nil, `{"spec":{"template":{"spec":{"containers":[{"name":%q,"image":%q}]}}}}`, canary, image)
	_, err := client.AppsV1().Deployments(Namespace).Patch(ctx, canary, types.StrategicMergePatchType, patch,
		metav1.PatchOptions{})
	return err
}

// stateful is a StatefulSet with one pod like the canary's. Kubernetes replaces that only when it knows that it has
// ended.
const stateful = "stateful"

// CreateStatefulSet creates a test StatefulSet with one pod that is pinned to node. [DeployCanary] must have been called.
func CreateStatefulSet(ctx context.Context, client kubernetes.Interface, image, node string) error {
	pod := Canary{Image: image, OnControlPlanes: true}.deployment().Spec.Template
	pod.Labels, pod.Spec.NodeName, pod.Spec.TopologySpreadConstraints = map[string]string{"app": stateful}, node, nil
	_, err := client.AppsV1().StatefulSets(Namespace).Create(ctx, &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: stateful, Labels: marks()},
		Spec: appsv1.StatefulSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}, Template: pod,
			UpdateStrategy: appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
		},
	}, metav1.CreateOptions{})
	return err
}

// UnpinStatefulSet allows the test StatefulSet's next pod to run on any node. The current pod keeps running.
func UnpinStatefulSet(ctx context.Context, client kubernetes.Interface) error {
	_, err := client.AppsV1().StatefulSets(Namespace).Patch(ctx, stateful, types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"nodeName":null}}}}`), metav1.PatchOptions{})
	return err
}

// StatefulPodNode returns the node of the test StatefulSet's pod, or an error if the pod is not ready.
func StatefulPodNode(ctx context.Context, client kubernetes.Interface) (string, error) {
	pod, err := client.CoreV1().Pods(Namespace).Get(ctx, stateful+"-0", metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue {
			return pod.Spec.NodeName, nil
		}
	}
	return "", fmt.Errorf("it is %s, and not ready", pod.Status.Phase)
}
