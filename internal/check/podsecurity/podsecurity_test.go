package podsecurity

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
)

func parse(t *testing.T, text string) *unstructured.Unstructured {
	t.Helper()
	o := new(unstructured.Unstructured)
	if err := yaml.Unmarshal([]byte(text), o); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestCheck(t *testing.T) {
	const (
		privileged = `{spec: {hostPID: true, containers: [{name: secret-name, securityContext: {privileged: true}}]}}`
		plain      = `{spec: {containers: [{name: c}]}}`
		daemonSet  = `{apiVersion: apps/v1, kind: DaemonSet, spec: {template: ` + privileged + `}}`
	)
	live := []corev1.Namespace{
		{ObjectMeta: metav1.ObjectMeta{Name: "open", Labels: map[string]string{EnforceLabel: "privileged"}}},
		{ObjectMeta: metav1.ObjectMeta{Name: "strict", Labels: map[string]string{EnforceLabel: "restricted"}}},
	}
	a, err := New(&config.Cluster{PodSecurity: config.PodSecurity{ExemptNamespaces: []string{"exempt"}}}, live)
	if err != nil {
		t.Fatal(err)
	}
	a.Expect([]*unstructured.Unstructured{
		parse(t, `{apiVersion: v1, kind: Namespace, metadata: {name: declared, labels: {`+EnforceLabel+`: privileged}}}`),
		parse(t, `{apiVersion: v1, kind: Namespace, metadata: {name: open}}`),
	})
	refused := &Refusal{Level: "baseline", Reasons: "host namespaces, privileged", Needs: "privileged"}
	for _, c := range []struct {
		namespace, object string
		want              *Refusal
	}{
		{"new", daemonSet, refused},
		{"new", `{apiVersion: batch/v1, kind: CronJob, spec: {jobTemplate: {spec: {template: ` + privileged + `}}}}`, refused},
		{"new", `{apiVersion: v1, kind: Pod, ` + privileged[1:], refused},
		{"new", `{apiVersion: apps/v1, kind: Deployment, spec: {template: ` + plain + `}}`, nil},
		{"new", `{apiVersion: example.com/v1, kind: DaemonSet, spec: {template: ` + privileged + `}}`, nil},
		{"new", `{apiVersion: apps/v1, kind: DaemonSet, spec: {template: 3}}`, nil},
		{"kube-system", daemonSet, nil},
		{"exempt", daemonSet, nil},
		{"open", daemonSet, nil},
		{"declared", daemonSet, nil},
		{"strict", `{apiVersion: batch/v1, kind: Job, spec: {template: ` + plain + `}}`, &Refusal{Level: "restricted", Needs: "baseline",
			Reasons: "allowPrivilegeEscalation != false, unrestricted capabilities, runAsNonRoot != true, seccompProfile"}},
	} {
		o := parse(t, c.object)
		o.SetNamespace(c.namespace)
		if diff := cmp.Diff(c.want, a.Check(o)); diff != "" {
			t.Errorf("%s in %s (-want +got):\n%s", c.object, c.namespace, diff)
		}
	}
}

// TestOwnAdmissionFile: Slipway adds baseline to a file that does not configure PodSecurity.
func TestOwnAdmissionFile(t *testing.T) {
	const head = "{apiVersion: apiserver.config.k8s.io/v1, kind: AdmissionConfiguration, plugins: "
	for _, test := range []struct{ content, want string }{
		{head + "[{name: EventRateLimit, configuration: {}}]}", "baseline"},
		{head + "[{name: PodSecurity, configuration: {}}]}", "privileged"},
		{"", "privileged"},
	} {
		c := new(config.Cluster)
		c.AddFile(layout.APIServer, flagfile.Admission, config.FlagFile{File: flagfile.File{Content: []byte(test.content)}})
		a, err := New(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		if string(a.level) != test.want {
			t.Errorf("%q: the level is %s, want %s", test.content, a.level, test.want)
		}
	}
}
