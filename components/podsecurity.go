package components

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
)

const admissionPath = "/etc/kubernetes/admission.yaml"

// admission returns the file with the settings of admission plugins, unless the operator has one.
func (in *Input) admission() ([]node.Resource, error) {
	if in.Cluster.HasFile(layout.APIServer, flagfile.Admission) { // see mergeAdmission
		return nil, nil
	}
	plugins, err := in.podSecurityPlugins()
	if err != nil {
		return nil, err
	}
	text, err := encode(&apiserverv1.AdmissionConfiguration{
		TypeMeta: typeMeta("apiserver.config.k8s.io/v1", "AdmissionConfiguration"), Plugins: plugins,
	})
	return []node.Resource{textFile(admissionPath, 0o600, text)}, err
}

// podSecurityPlugins returns the admission settings of the pod_security block, or its defaults.
func (in *Input) podSecurityPlugins() ([]apiserverv1.AdmissionPluginConfiguration, error) {
	p := in.Cluster.PodSecurity
	defaults := map[string]string{}
	for mode, level := range p.Levels() {
		defaults[mode], defaults[mode+"-version"] = level, "latest"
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
