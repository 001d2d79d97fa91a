package components

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
)

func TestRehearsalNeedsNoMachine(t *testing.T) {
	for _, name := range cases() {
		in := load(t, name)
		in.Certs, in.Facts = nil, nil
		r, err := in.Rehearsal()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if flags := fmt.Sprint(r.Flags); strings.Contains(flags, "=/") || strings.Contains(flags, "://127.0.0.1") {
			t.Errorf("%s: a flag names a path or a service of the machine: %s", name, flags)
		}
	}
}

func TestRehearsalCallsNothing(t *testing.T) {
	const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: "
	in := load(t, "vip")
	in.Cluster.Audit.Webhook.URL, in.Cluster.PodSecurity, in.Cluster.OIDC = "https://audit.example", config.PodSecurity{}, nil
	in.Cluster.Flags = map[string]map[string]string{
		layout.APIServer: {"enable-admission-plugins": "ImagePolicyWebhook,AlwaysPullImages", "audit-log-format": "legacy"},
		"etcd":           {"log-outputs": "stderr,/var/log/etcd", "election-timeout": "2000"},
	}
	add := func(program, flag, content string, parts ...[]byte) {
		in.Cluster.AddFile(program, flag, config.FlagFile{})
		in.FlagFiles.Add(program, flag, flagfile.File{Content: []byte(content), Parts: parts})
	}
	add(layout.APIServer, flagfile.Tokens, "hunter2,user,1")
	add(layout.APIServer, flagfile.Admission, head+"AdmissionConfiguration\nplugins: [{name: ImagePolicyWebhook, configuration: {}}]", []byte("hunter2"))
	add(layout.APIServer, flagfile.Authentication, head+"AuthenticationConfiguration\njwt: [{issuer: {url: 'https://mine', audiences: [a]}}]")
	add(layout.Scheduler, flagfile.Scheduler, "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration")
	r, err := in.Rehearsal()
	if err != nil {
		t.Fatal(err)
	}
	all := fmt.Sprintf("%s %s", r.Flags, r.Files)
	for text, want := range map[string]bool{
		"--audit-log-format=legacy": true, "--election-timeout=2000": true, "AlwaysPullImages": true, "kubeconfig: kubeconfig": true,
		"url: https://mine": true, "hunter2": false, "ImagePolicyWebhook": false, "audit.example": false, "/var/log": false,
	} {
		if strings.Contains(all, text) != want {
			t.Errorf("has %q: %t\n%s", text, !want, all)
		}
	}
	if issuers := strings.Count(all, "issuer:\n"); issuers == 0 || strings.Count(all, "discoveryURL: https://127.0.0.1:0/") != issuers {
		t.Errorf("an identity provider is asked:\n%s", all)
	}
	want := []string{
		"the file for --admission-control-config-file of kube-apiserver", "the file for --token-auth-file of kube-apiserver", "the audit webhook",
		"logins through https://mine",
	}
	if !slices.Equal(r.Omitted, want) {
		t.Errorf("omitted: %q", r.Omitted)
	}
}
