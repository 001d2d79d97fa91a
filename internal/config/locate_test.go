package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func oneNode() string {
	return `cluster "prod" { kubernetes = "` + kubeversion.Default() + `" }
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
`
}

func TestLocator(t *testing.T) {
	path := source(t, oneNode()+`locals { flags = { v = "3" } }
component "kube-scheduler" { flags = local.flags }
component "kube-apiserver" {
  flags = {
    v           = "2"
    "event-ttl" = "2h"
  }
}
pki {
  extra_sans = [
    "a.example.com",
    "b.example.com",
  ]
}
`)
	c := load(t, path, LoadOptions{NoSSH: true})
	settings, err := Settings(c)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		VersionSetting: ":1", NodeSetting("cp-1"): ":2", `component "kube-scheduler".flags[v]`: ":7",
		`component "kube-apiserver".flags[event-ttl]`: ":11", `pki.extra_sans["b.example.com"]`: ":17", "pki.lifetime": "",
	} {
		if got := strings.TrimPrefix(c.Locator().Place(key), path); got != want || settings[key] == "" {
			t.Errorf("%s = %s is at %q, want %q", key, settings[key], got, want)
		}
	}
}

func TestFilesFromTheEnvironment(t *testing.T) {
	const policy = "{apiVersion: apiserver.config.k8s.io/v1, kind: AdmissionConfiguration, plugins: []}"
	path := source(t, oneNode()+`host { files = { "/etc/token" = "env:TEST_TOKEN" } }
component "kube-apiserver" { files = { admission-control-config-file = "env:TEST_POLICY" } }
chart "shop" {
  source       = "shop"
  namespace    = "shop"
  values_files = ["env:TEST_VALUES", "values.yaml"]
}
`)
	unset := load(t, path, LoadOptions{NoSSH: true, Validate: true})
	if f := unset.Hosts[0].Files["/etc/token"]; f.Unset != "env:TEST_TOKEN" {
		t.Errorf("without the variable, the file is %+v", f)
	}
	refused(t, path, LoadOptions{}, "/etc/token: its source cannot be read: env:TEST_TOKEN", "env:TEST_POLICY", "is not set")

	t.Setenv("TEST_TOKEN", "token")
	t.Setenv("TEST_POLICY", "no policy")
	refused(t, path, LoadOptions{NoSSH: true, Validate: true}, "Unusable file")
	t.Setenv("TEST_POLICY", policy)
	c := load(t, path, LoadOptions{NoSSH: true})
	if f := c.Hosts[0].Files["/etc/token"]; string(f.Content) != "token" || f.Mode != 0o600 || f.Unset != "" {
		t.Errorf("the file is %+v", f)
	}
	if got := c.Files["kube-apiserver"]["admission-control-config-file"].File.Content; !strings.Contains(string(got), "AdmissionConfiguration") {
		t.Errorf("the policy is %q", got)
	}
	if files := c.Charts[0].ValuesFiles; files[0].Path != "env:TEST_VALUES" || !filepath.IsAbs(files[1].Path) {
		t.Errorf("the chart is %+v", c.Charts[0])
	}
	if c.OutsideInputs() == unset.OutsideInputs() {
		t.Error("the values from the environment do not count as inputs")
	}
}
