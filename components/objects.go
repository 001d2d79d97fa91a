package components

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// Objects returns the API objects that Slipway manages, such as RBAC rules, kube-proxy, the pod network and CoreDNS, in
// the order of creation. It does not include those of [Input.JoinObjects].
func (in *Input) Objects() ([]*unstructured.Unstructured, error) {
	var typed []runtime.Object
	for _, part := range []func() ([]runtime.Object, error){
		in.access, in.firewallAccess, in.confineNodes, in.confineExternalIPs, in.kubeProxy, in.network, in.cloud, in.coredns,
		in.approver, in.metricsServer, in.volumes, in.runtimeClasses, in.controlPlaneMetrics, in.addresses,
	} {
		objects, err := part()
		if err != nil {
			return nil, err
		}
		typed = append(typed, objects...)
	}
	return allUnstructured(typed)
}

func allUnstructured(typed []runtime.Object) ([]*unstructured.Unstructured, error) {
	out := make([]*unstructured.Unstructured, 0, len(typed))
	for _, o := range typed {
		u, err := toUnstructured(o)
		if err != nil {
			return nil, fmt.Errorf("%T: %w", o, err)
		}
		out = append(out, u)
	}
	return out, nil
}

func meta(namespace, name string, labels map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: labels}
}

func configMap(name string, data map[string]string) *corev1.ConfigMap {
	return &corev1.ConfigMap{TypeMeta: typeMeta("v1", "ConfigMap"), ObjectMeta: meta(metav1.NamespaceSystem, name, nil), Data: data}
}

// daemonSet runs pod on every node, whatever its taints: these are what makes a node work at all.
func daemonSet(name string, labels map[string]string, pod corev1.PodSpec, annotations map[string]string) *appsv1.DaemonSet {
	pod.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	pod.PriorityClassName = "system-node-critical"
	pod.HostNetwork = true
	pod.NodeSelector = map[string]string{"kubernetes.io/os": "linux"}
	return &appsv1.DaemonSet{
		TypeMeta: typeMeta("apps/v1", "DaemonSet"), ObjectMeta: meta(metav1.NamespaceSystem, name, labels),
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{
				Type:          appsv1.RollingUpdateDaemonSetStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxUnavailable: ptr.To(intstr.FromInt32(1))},
			},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: annotations}, Spec: pod},
		},
	}
}

// requests is what a pod counts for where the scheduler adds up a node. There is no limit: what makes a node work must
// not be the first that is killed.
func requests(cpu, memory string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Requests: corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory),
	}}
}

// hostPath is a volume of the machine; write it or look at it is the mount's matter.
func hostPath(name, path string, kind corev1.HostPathType) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path, Type: &kind}}}
}

func configVolume(name, configMap string) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{
		LocalObjectReference: corev1.LocalObjectReference{Name: configMap},
	}}}
}

// endpointEnv leads a pod straight to the shared endpoint, so that it does not need kube-proxy.
func (in *Input) endpointEnv() (host, port corev1.EnvVar) {
	name, number := in.sharedEndpoint()
	return corev1.EnvVar{Name: "KUBERNETES_SERVICE_HOST", Value: name}, corev1.EnvVar{Name: "KUBERNETES_SERVICE_PORT", Value: fmt.Sprint(number)}
}

func fieldEnv(name, path string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: path}}}
}
