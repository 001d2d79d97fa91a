package components

import (
	"bytes"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

func TestHostPortsKeepTheirIPTables(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.Network.Proxy = "nftables"
	n := in.Cluster.ControlPlanes()[0]
	for _, had := range []bool{false, true} {
		in.Facts[n.Name] = node.Facts{Layout: node.Layout{MissingTools: []string{"nft", "iptables"}, OwnIPTables: had}}
		tools, err := in.netfilterTools(n)
		has := slices.ContainsFunc(tools, func(r node.Resource) bool { return r.File.Path == layout.Programs+"/iptables" })
		if err != nil || has != had {
			t.Errorf("a machine that had the script (%v) gets it: %v, %v", had, has, err)
		}
	}
}

// TestReadOnlyUsrGetsNoFile also checks that the state is valid with all that a machine can lack.
func TestReadOnlyUsrGetsNoFile(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.DataDirectory = "/data"
	n := in.Cluster.ControlPlanes()[0]
	f := in.Facts[n.Name]
	f.Layout = node.Layout{
		OptPrograms: true, NoExec: []string{layout.CNIPlugins}, MissingTools: []string{"nft", "iptables"}, NoServiceRoute: true,
		NetworkManagers: []string{layout.NetworkManagerService, layout.NetworkdService},
		NetworkFiles:    map[string]string{in.vipInterface(n): "10-netplan.network"},
	}
	in.Facts[n.Name] = f
	s, err := in.State(n)
	if err == nil {
		err = s.Validate()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range s.Resources {
		name := r.ID().Name()
		if strings.HasPrefix(name, "/usr/") || r.File != nil && r.ID().StaticPod() == "" && bytes.Contains(r.File.Content, []byte("/usr/local/bin/")) {
			t.Errorf("%s uses /usr", r.ID())
		}
		if name == layout.Units+"/kubelet.service" || name == layout.Units+"/containerd.service" {
			if !bytes.Contains(r.File.Content, []byte("mount --bind /data/"+strings.TrimSuffix(path.Base(name), ".service"))) {
				t.Errorf("%s starts without the data directory", name)
			}
		}
	}
	for _, id := range []node.ResourceID{
		"mount /var/lib/etcd", "mount /opt/cni/bin", "file /opt/bin/nft", "unit slipway-route.service",
		"file /etc/NetworkManager/conf.d/zz-slipway.conf", "file /etc/systemd/network/10-netplan.network.d/50-slipway.conf",
	} {
		if !slices.Contains(ids(s.Resources), id) {
			t.Errorf("%s is missing", id)
		}
	}
}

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
