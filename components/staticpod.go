package components

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// InputsAnnotation is the key of a pod annotation that holds a hash of the pod and of the files that it reads. The
// kubelet watches only manifests, so the hash makes it restart a static pod whose keys or settings changed. It
// also shows which version of a pod runs.
const InputsAnnotation = "slipway.dev/inputs"

// staticPod is the frame that all control-plane pods share.
type staticPod struct {
	name      string
	node      string
	image     node.Image
	command   []string
	env       []corev1.EnvVar
	cpu       string
	published map[string]string // annotations by which kubeadm finds the pod's address
	mounts    []mount
	inputs    []node.Resource // files whose change must restart the pod
	liveness  *corev1.HTTPGetAction
	readiness *corev1.HTTPGetAction
	security  *corev1.SecurityContext
	selinux   *corev1.SELinuxOptions

	graceSeconds *int64 // between SIGTERM and SIGKILL; nil for the kubelet's default
}

// mount is a path of the machine, seen at the same path in the container, or at another.
type mount struct {
	path  string
	at    string // the other path
	write bool
	file  bool
}

// manifestOf renders the pod as its manifest file.
func (in *Input) manifestOf(p staticPod) (node.Resource, error) {
	if in.runtimeDomain(p.node) != "" {
		p.selinux = hostPathDomain()
	}
	pod := p.pod()
	spec, err := encode(pod)
	if err != nil {
		return node.Resource{}, err
	}
	all := append(slices.Clone(p.inputs), textFile("the pod itself", 0, spec))
	mark := fingerprint(all, p.image.Manifest.Digest)
	pod.Annotations, pod.UID = map[string]string{InputsAnnotation: mark}, p.uid(mark)
	maps.Copy(pod.Annotations, p.published)
	text, err := encode(pod)
	if err != nil {
		return node.Resource{}, err
	}
	manifest := textFile(path.Join(layout.Manifests, p.name+".yaml"), 0o600, text)
	manifest.File.RestartOn = ids(readOnce(p.inputs))
	return manifest, nil
}

// readOnce returns the files among inputs that a program reads only at its start. It reads a renewed certificate again.
func readOnce(inputs []node.Resource) []node.Resource {
	return slices.DeleteFunc(slices.Clone(inputs), func(r node.Resource) bool { return r.File == nil || r.File.Renewal != nil })
}

// uid identifies the pod as it is to the kubelet, which otherwise makes one up from its own in-memory form of it: another version
// does so otherwise, and would start all static pods anew, etcd among them, whenever the kubelet changes.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/config/common.go
func (p staticPod) uid(mark string) types.UID {
	sum := sha256.Sum256([]byte(p.node + "/" + p.name + "/" + mark))
	return types.UID(hex.EncodeToString(sum[:])[:32])
}

func (p staticPod) pod() *corev1.Pod {
	container := corev1.Container{
		Name: p.name, Image: p.image.Ref, ImagePullPolicy: corev1.PullNever, SecurityContext: p.security,
		LivenessProbe: probe(p.liveness, 10, 8), StartupProbe: probe(p.liveness, 1, 300), ReadinessProbe: probe(p.readiness, 2, 3),
	}
	for _, word := range p.command {
		container.Command = append(container.Command, unexpanded(word))
	}
	for _, variable := range p.env {
		variable.Value = unexpanded(variable.Value)
		container.Env = append(container.Env, variable)
	}
	if p.cpu != "" {
		container.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(p.cpu)}
	}
	pod := &corev1.Pod{
		TypeMeta: typeMeta("v1", "Pod"),
		ObjectMeta: metav1.ObjectMeta{
			Name: p.name, Namespace: metav1.NamespaceSystem,
			Labels: map[string]string{"component": p.name, "tier": "control-plane"},
		},
		Spec: corev1.PodSpec{
			HostNetwork: true, PriorityClassName: "system-node-critical", Priority: ptr.To(int32(2000001000)),
			TerminationGracePeriodSeconds: p.graceSeconds,
			SecurityContext: &corev1.PodSecurityContext{
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}, SELinuxOptions: p.selinux,
			},
		},
	}
	for _, m := range p.mounts {
		volume, mounted := m.volume()
		pod.Spec.Volumes = append(pod.Spec.Volumes, volume)
		container.VolumeMounts = append(container.VolumeMounts, mounted)
	}
	pod.Spec.Containers = []corev1.Container{container}
	return pod
}

// unexpanded returns what the kubelet turns into text, in a container's command or environment. It reads $$ as $, and
// $(NAME) as a variable. It leaves any other $ alone, and so does this, so that pods with such flags do not restart.
func unexpanded(text string) string {
	var out strings.Builder
	for i := range len(text) {
		if strings.HasPrefix(text[i:], "$$") || strings.HasPrefix(text[i:], "$(") {
			out.WriteByte('$')
		}
		out.WriteByte(text[i])
	}
	return out.String()
}

func (m mount) volume() (corev1.Volume, corev1.VolumeMount) {
	kind := corev1.HostPathDirectoryOrCreate
	if m.file {
		kind = corev1.HostPathFile
	}
	name := volumeName(m.path)
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: m.path, Type: &kind}}},
		corev1.VolumeMount{Name: name, MountPath: cmp.Or(m.at, m.path), ReadOnly: !m.write}
}

// volumeName turns a path into a DNS label: /etc/kubernetes/pki → etc-kubernetes-pki.
func volumeName(p string) string {
	out := make([]byte, 0, len(p))
	for _, c := range []byte(p[1:]) {
		if c == '/' || c == '.' || c == '_' {
			c = '-'
		}
		out = append(out, c)
	}
	return string(out)
}

// probe asks every period seconds; failures in a row end it. Startup allows five minutes: a slow
// disk must not turn into a restart loop.
func probe(get *corev1.HTTPGetAction, period, failures int32) *corev1.Probe {
	if get == nil {
		return nil
	}
	return &corev1.Probe{
		ProbeHandler:  corev1.ProbeHandler{HTTPGet: get},
		PeriodSeconds: period, TimeoutSeconds: 15, FailureThreshold: failures,
	}
}

func httpGet(scheme corev1.URIScheme, host string, port int, path string) *corev1.HTTPGetAction {
	return &corev1.HTTPGetAction{Scheme: scheme, Host: host, Port: intstr.FromInt32(int32(port)), Path: path}
}

// fingerprint is a hash over the paths and contents of files, and of the image itself, which may be
// another under the same name. It reveals nothing of a secret key.
func fingerprint(inputs []node.Resource, imageDigest string) string {
	h := sha256.New()
	h.Write([]byte(imageDigest))
	for _, r := range readOnce(inputs) {
		sum := sha256.Sum256(r.File.Content)
		h.Write([]byte(r.File.Path))
		h.Write(sum[:])
	}
	return hex.EncodeToString(h.Sum(nil))[:32]
}

// inputsOf makes a workload roll when its image or the settings that it reads from a ConfigMap change.
func (in *Input) inputsOf(image string, data map[string]string) map[string]string {
	var files []node.Resource
	for _, name := range slices.Sorted(maps.Keys(data)) {
		files = append(files, textFile(name, 0, []byte(data[name])))
	}
	digest := cmp.Or(in.Payload.Sources[image], in.Payload.Images[image].Manifest.Digest)
	return map[string]string{InputsAnnotation: fingerprint(files, digest)}
}

// StaticPodState returns a partial state that only writes text as the manifest of the named static pod. cluster is the
// cluster ID, and name is the node's name.
func StaticPodState(cluster, name, pod string, text []byte) node.State {
	return node.State{
		Version: node.StateVersion, Cluster: cluster, Node: name, Partial: true,
		Resources: []node.Resource{textFile(path.Join(layout.Manifests, pod+".yaml"), 0o600, text)},
	}
}
