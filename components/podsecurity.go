package components

import (
	"cmp"
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"

	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
)

const admissionPath = "/etc/kubernetes/admission.yaml"

// admission is the file with admission plugins' settings, nothing where the cluster has none.
func (in *Input) admission() ([]node.Resource, error) {
	plugins, err := in.podSecurityPlugins()
	if err != nil || plugins == nil {
		return nil, err
	}
	text, err := encode(&apiserverv1.AdmissionConfiguration{
		TypeMeta: typeMeta("apiserver.config.k8s.io/v1", "AdmissionConfiguration"), Plugins: plugins,
	})
	return []node.Resource{textFile(admissionPath, 0o600, text)}, err
}

// podSecurityPlugins returns the admission settings of the pod_security block, or nil without one.
func (in *Input) podSecurityPlugins() ([]apiserverv1.AdmissionPluginConfiguration, error) {
	p := in.Cluster.PodSecurity
	if !p.IsSet() {
		return nil, nil
	}
	defaults := map[string]string{}
	for mode, level := range map[string]string{"enforce": p.Enforce, "warn": p.Warn, "audit": p.Audit} {
		defaults[mode], defaults[mode+"-version"] = cmp.Or(level, "privileged"), "latest"
	}
	// https://kubernetes.io/docs/tasks/configure-pod-container/enforce-standards-admission-controller/
	settings, err := json.Marshal(map[string]any{
		"apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration", "defaults": defaults,
		// What the cluster itself runs changes its machines, and could not start.
		"exemptions": map[string][]string{"namespaces": append([]string{metav1.NamespaceSystem}, p.ExemptNamespaces...)},
	})
	return []apiserverv1.AdmissionPluginConfiguration{
		{Name: flagfile.PodSecurityPlugin, Configuration: &runtime.Unknown{Raw: settings, ContentType: runtime.ContentTypeJSON}},
	}, err
}
