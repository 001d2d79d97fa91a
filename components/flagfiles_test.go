package components

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
)

func TestFlagFilesKeepProtections(t *testing.T) {
	const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: "
	const podSecurity = "{apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {enforce: restricted}}"
	for _, c := range []struct {
		program, flag, text, enforce string
		want                         []string // in the file or the manifest
	}{
		{layout.APIServer, flagfile.Admission, head + "AdmissionConfiguration\nplugins: [{name: Mine, configuration: {a: b}}]", "",
			[]string{"name: Mine", "enforce: baseline"}},
		{layout.APIServer, flagfile.Admission, head + "AdmissionConfiguration\nplugins: [{name: PodSecurity, configuration: " + podSecurity + "}]", "",
			[]string{"enforce: restricted", "- kube-system"}},
		{layout.APIServer, flagfile.Authentication, head + "AuthenticationConfiguration\njwt: [{issuer: {url: 'https://mine', audiences: [a]}}]", "",
			[]string{"https://mine", "path: /livez", "one of the cluster's own"}},
		{layout.Scheduler, flagfile.Scheduler, "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nclientConnection: {kubeconfig: /a, qps: 7}", "",
			[]string{"kubeconfig: /etc/kubernetes/scheduler.conf", "qps: 7", "enableProfiling: false"}},
	} {
		in := load(t, "vip")
		in.Cluster.OIDC, in.Cluster.PodSecurity = nil, config.PodSecurity{Enforce: c.enforce}
		in.Cluster.AddFile(c.program, c.flag, config.FlagFile{})
		if _, err := in.State(in.declared(t, "cp-1")); err == nil {
			t.Errorf("%s: a file without content is dropped", c.flag)
		}
		in.FlagFiles.Add(c.program, c.flag, flagfile.File{Content: []byte(c.text)})
		state, path := in.state(t, "cp-1"), flagfile.Path(c.program, c.flag)
		file, manifest := state["file "+path].File, string(state[string(node.StaticPodID(c.program))].File.Content)
		if !file.Secret || strings.Count(manifest, "--"+c.flag+"=") != 1 {
			t.Errorf("%s: secret: %v\n%s", c.flag, file.Secret, manifest)
		}
		if strings.Count(string(file.Content), "name: PodSecurity") > 1 {
			t.Errorf("PodSecurity is configured twice:\n%s", file.Content)
		}
		for _, want := range append(c.want, "--"+c.flag+"="+path, "mountPath: "+flagfile.Dir(c.program)) {
			if !strings.Contains(string(file.Content)+manifest, want) {
				t.Errorf("%s: no %q in:\n%s", c.flag, want, file.Content)
			}
		}
	}
}

func TestBaselineIsTheDefault(t *testing.T) {
	for _, c := range []struct {
		block config.PodSecurity
		want  string
	}{
		{config.PodSecurity{}, "enforce: baseline"},
		{config.PodSecurity{Warn: "restricted"}, "enforce: baseline"},
		{config.PodSecurity{Enforce: "privileged"}, "enforce: privileged"},
	} {
		in := load(t, "vip")
		in.Cluster.PodSecurity = c.block
		state := in.state(t, "cp-1")
		file, manifest := state["file "+admissionPath].File, state[string(node.StaticPodID(layout.APIServer))].File
		if file == nil || !strings.Contains(string(file.Content), c.want) || !strings.Contains(string(manifest.Content), "-file="+admissionPath) {
			t.Errorf("%+v: the API server does not get %q", c.block, c.want)
		}
	}
}

func TestAddonsThatAreOffAreRetired(t *testing.T) {
	in := load(t, "vip")
	ids := func(objects []*unstructured.Unstructured, err error) map[string]bool {
		if err != nil {
			t.Fatal(err)
		}
		set := map[string]bool{}
		for _, o := range objects {
			set[o.GetKind()+" "+o.GetNamespace()+"/"+o.GetName()] = true
		}
		return set
	}
	before := ids(in.Objects())
	in.Cluster.NoCoreDNS, in.Cluster.NoMetricsServer = true, true
	after, retired := ids(in.Objects()), ids(in.retiredAddons(), nil)
	for id := range before {
		if after[id] == retired[id] {
			t.Errorf("%s: wanted %v, retired %v", id, after[id], retired[id])
		}
	}
	isManaged, err := in.ManagedObjectFilter()
	if err != nil || isManaged(object("v1", "Service", "kube-system", "kube-dns")) {
		t.Errorf("the user cannot bring a DNS of the same name: %v", err)
	}
}

func TestForwardOfAllOtherNames(t *testing.T) {
	in := load(t, "node-local") // its machines have no resolvers
	in.Cluster.Forwards = []config.Forward{{Domain: config.RootDomain, Servers: []string{"192.0.2.1", "192.0.2.2:5353"}}}
	text, err := in.Corefile()
	if err != nil || !strings.Contains(string(text), "forward . 192.0.2.1 192.0.2.2:5353 {") || strings.Count(string(text), ".:53") != 1 {
		t.Errorf("%v\n%s", err, text)
	}
}
