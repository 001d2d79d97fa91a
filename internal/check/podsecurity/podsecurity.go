// Package podsecurity predicts which workloads Pod Security admission keeps from creating pods. The API accepts such a
// workload, and only its controller sees the refusal.
// https://kubernetes.io/docs/concepts/security/pod-security-admission/
package podsecurity

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
)

// EnforceLabel is the label of a namespace that overrides the cluster's level.
const EnforceLabel = api.EnforceLevelLabel

// Admission has the levels that a cluster enforces. It needs no API server.
type Admission struct {
	evaluator policy.Evaluator
	level     api.Level // of namespaces without a label
	exempt    []string
	labels    map[string]labels.Set // by namespace
}

// New returns the admission of the cluster c with the given live namespaces. If the operator's own admission file
// configures PodSecurity, or may do so, only the labels of namespaces count.
func New(c *config.Cluster, live []corev1.Namespace) (*Admission, error) {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		return nil, err
	}
	a := &Admission{
		evaluator: evaluator, level: api.Level(c.PodSecurity.Levels()["enforce"]), labels: map[string]labels.Set{},
		exempt: append([]string{metav1.NamespaceSystem}, c.PodSecurity.ExemptNamespaces...),
	}
	own, has := c.Files[layout.APIServer][flagfile.Admission]
	unknown := len(own.File.Content) == 0 // only the control planes have it
	if has && !c.PodSecurity.IsSet() && (unknown || flagfile.Configures(own.File.Content, flagfile.PodSecurityPlugin)) {
		a.level = api.LevelPrivileged
	}
	for _, n := range live {
		a.labels[n.Name] = n.Labels
	}
	return a, nil
}

// Expect adds the labels of the Namespaces among objects, which are going to be applied.
func (a *Admission) Expect(objects []*unstructured.Unstructured) {
	for _, o := range objects {
		if o.GetAPIVersion() == "v1" && o.GetKind() == "Namespace" {
			a.labels[o.GetName()] = labels.Merge(a.labels[o.GetName()], o.GetLabels())
		}
	}
}

// Refusal says why the pods of an object are refused.
type Refusal struct {
	Level   string // that the namespace enforces
	Reasons string // such as "host namespaces, privileged"; it quotes nothing from the object
	Needs   string // the strictest level that admits the pods
}

func (r *Refusal) String() string {
	return fmt.Sprintf("Pod Security will refuse its pods, because the level %q forbids %s", r.Level, r.Reasons)
}

// Remedy returns the words that follow "To allow them,".
func (r *Refusal) Remedy(namespace string) string {
	return fmt.Sprintf("declare the Namespace %s in your manifests, with the label %s: %s", sanitize.Line(namespace), EnforceLabel, r.Needs)
}

// Check returns why the pods of o are going to be refused. It returns nil if they are admitted, and for an object that
// is neither a valid Pod nor one of Kubernetes' own controllers of pods. o must have its namespace.
func (a *Admission) Check(o *unstructured.Unstructured) *Refusal {
	pod := podOf(o)
	if pod == nil {
		return nil
	}
	return a.CheckPod(o.GetNamespace(), pod)
}

// CheckPod returns why pod would be refused in namespace, or nil.
func (a *Admission) CheckPod(namespace string, pod *corev1.PodTemplateSpec) *Refusal {
	if slices.Contains(a.exempt, namespace) {
		return nil
	}
	// The result for an invalid label is the strictest level, as in the API server.
	enforced, _ := api.PolicyToEvaluate(a.labels[namespace], api.Policy{Enforce: api.LevelVersion{Level: a.level, Version: api.LatestVersion()}})
	evaluate := func(level api.Level) policy.AggregateCheckResult {
		at := api.LevelVersion{Level: level, Version: enforced.Enforce.Version}
		return policy.AggregateCheckResults(a.evaluator.EvaluatePod(at, &pod.ObjectMeta, &pod.Spec))
	}
	result := evaluate(enforced.Enforce.Level)
	if result.Allowed {
		return nil
	}
	refusal := &Refusal{Level: string(enforced.Enforce.Level), Reasons: result.ForbiddenReason(), Needs: string(api.LevelPrivileged)}
	if evaluate(api.LevelBaseline).Allowed {
		refusal.Needs = string(api.LevelBaseline)
	}
	return refusal
}

// podOf returns the pod that o is or creates, or nil.
func podOf(o *unstructured.Unstructured) *corev1.PodTemplateSpec {
	var path []string
	switch o.GroupVersionKind().GroupKind().String() {
	case "Pod":
	case "Deployment.apps", "DaemonSet.apps", "StatefulSet.apps", "ReplicaSet.apps", "Job.batch", "ReplicationController":
		path = []string{"spec", "template"}
	case "CronJob.batch":
		path = []string{"spec", "jobTemplate", "spec", "template"}
	default:
		return nil
	}
	found, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...)
	fields, _ := found.(map[string]any)
	pod := new(corev1.PodTemplateSpec)
	if fields == nil || runtime.DefaultUnstructuredConverter.FromUnstructured(fields, pod) != nil {
		return nil // the API refuses the object itself
	}
	return pod
}
