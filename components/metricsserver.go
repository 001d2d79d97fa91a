package components

import (
	"encoding/base64"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
)

// metricsServerSecret has the serving certificate of metrics-server.
const metricsServerSecret = "slipway-metrics-server"

// metricsServer answers "kubectl top" and the autoscalers.
func (in *Input) metricsServer() ([]runtime.Object, error) {
	if in.Cluster.NoMetricsServer {
		return nil, nil
	}
	serving, trusted, err := in.Certs.MetricsServer()
	if err != nil {
		return nil, err
	}
	const name = "metrics-server"
	labels := map[string]string{"k8s-app": name}
	return []runtime.Object{
		serviceAccount(name),
		clusterRole("system:metrics-server",
			rule("", []string{"nodes/metrics"}, "get"),
			rule("", []string{"pods", "nodes"}, "get", "list", "watch"),
		),
		bind("system:metrics-server", "system:metrics-server", account(name)),
		bind("metrics-server:system:auth-delegator", "system:auth-delegator", account(name)),
		&rbacv1.RoleBinding{
			TypeMeta:   typeMeta("rbac.authorization.k8s.io/v1", "RoleBinding"),
			ObjectMeta: meta(metav1.NamespaceSystem, "metrics-server-auth-reader", nil),
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: "extension-apiserver-authentication-reader"},
			Subjects:   []rbacv1.Subject{account(name)},
		},
		&corev1.Service{
			TypeMeta: typeMeta("v1", "Service"), ObjectMeta: meta(metav1.NamespaceSystem, name, labels),
			Spec: corev1.ServiceSpec{Selector: labels, Ports: []corev1.ServicePort{{
				Name: "https", Port: 443, Protocol: "TCP", TargetPort: intstr.FromInt32(layout.MetricsServerPort),
			}}},
		},
		&corev1.Secret{
			TypeMeta: typeMeta("v1", "Secret"), ObjectMeta: meta(metav1.NamespaceSystem, metricsServerSecret, nil),
			Type: corev1.SecretTypeTLS, Data: map[string][]byte{corev1.TLSCertKey: serving.Cert, corev1.TLSPrivateKeyKey: serving.Key},
		},
		in.addon(name, labels, in.metricsServerPod(), map[string]string{corev1.TLSCertKey: string(serving.Cert)}, 1),
		metricsAPI(name, trusted),
	}, nil
}

func (in *Input) metricsServerPod() corev1.PodSpec {
	// metric-storage-ready takes two scrapes. Until then kubectl top has nothing to show, and nobody else has to wait for that.
	ready := probe(httpGet(corev1.URISchemeHTTPS, "", layout.MetricsServerPort, "/readyz?exclude=metric-storage-ready"), 1, 3)
	alive := probe(httpGet(corev1.URISchemeHTTPS, "", layout.MetricsServerPort, "/livez"), 10, 5)
	return corev1.PodSpec{
		ServiceAccountName: "metrics-server",
		Containers: []corev1.Container{{
			Name: "metrics-server", Image: in.ref("metrics-server"), ImagePullPolicy: corev1.PullNever,
			Command: []string{
				"/usr/local/bin/metrics-server", fmt.Sprintf("--secure-port=%d", layout.MetricsServerPort), "--metric-resolution=10s",
				"--tls-cert-file=/etc/tls/" + corev1.TLSCertKey, "--tls-private-key-file=/etc/tls/" + corev1.TLSPrivateKeyKey,
				"--kubelet-request-timeout=5s", // it insists on less than the resolution
				"--kubelet-preferred-address-types=InternalIP",
				// The kubelets' serving certificates are signed by the cluster's CA, so they are checked.
				"--kubelet-certificate-authority=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt",
			},
			Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{
				corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("100Mi"),
			}},
			ReadinessProbe: ready, LivenessProbe: alive,
			VolumeMounts: []corev1.VolumeMount{{Name: "tls", MountPath: "/etc/tls", ReadOnly: true}},
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true),
				RunAsNonRoot: ptr.To(true), RunAsUser: ptr.To(int64(1000)),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
		Volumes: []corev1.Volume{{Name: "tls", VolumeSource: corev1.VolumeSource{
			Secret: &corev1.SecretVolumeSource{SecretName: metricsServerSecret},
		}}},
	}
}

// metricsAPI is written as a map: the typed form lives in a module that would be needed for nothing else.
func metricsAPI(service string, trusted []byte) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
		"metadata": map[string]any{"name": "v1beta1.metrics.k8s.io"},
		"spec": map[string]any{
			"group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": int64(100), "versionPriority": int64(100),
			"service":  map[string]any{"name": service, "namespace": metav1.NamespaceSystem},
			"caBundle": base64.StdEncoding.EncodeToString(trusted),
			// Upstream's manifest sets this, which the API refuses beside a caBundle. A takeover must overwrite it.
			"insecureSkipTLSVerify": false,
		},
	}}
}
