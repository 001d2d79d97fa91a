package components

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

func TestSELinuxIsUsedWhereTheMachineHasAContainerPolicy(t *testing.T) {
	for _, domain := range []string{"", node.RedHatRuntimeDomain, node.ReferenceRuntimeDomain} {
		in := load(t, "vip")
		facts := in.Facts["cp-1"]
		facts.Security = node.SecurityModules{SELinux: true, RuntimeDomain: domain}
		in.Facts["cp-1"] = facts
		for path, text := range map[string]string{
			layout.ContainerdConf:                     "enable_selinux = true",
			layout.Units + "/containerd.service":      "SELinuxContext=system_u:system_r:" + domain,
			layout.Units + "/kubelet.service":         "SELinuxContext=system_u:system_r:" + domain,
			layout.Manifests + "/etcd.yaml":           "type: spc_t",
			layout.Manifests + "/kube-apiserver.yaml": "type: spc_t",
		} {
			if strings.Contains(string(in.file(t, "cp-1", path)), text) != (domain != "") {
				t.Errorf("domain %q: %s is wrong about %q", domain, path, text)
			}
			if strings.Contains(string(in.file(t, "cp-2", path)), text) {
				t.Errorf("%s of a machine without SELinux has %q", path, text)
			}
		}
		if _, has := in.state(t, "cp-1")["selinux-module slipway"]; has != (domain == node.ReferenceRuntimeDomain) {
			t.Errorf("domain %q: has the module: %t", domain, has)
		}
		objects, err := in.Objects()
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range objects {
			text, err := json.Marshal(o)
			if err != nil {
				t.Fatal(err)
			}
			usesHost := strings.Contains(string(text), `"hostPath":`) || strings.Contains(string(text), `"helperPod.yaml":`)
			needs := usesHost && !strings.Contains(string(text), `"privileged":true`)
			if strings.Contains(string(text), "spc_t") != needs {
				t.Errorf("domain %q: %s %s should run as spc_t: %t", domain, o.GetKind(), o.GetName(), needs)
			}
		}
	}
}
