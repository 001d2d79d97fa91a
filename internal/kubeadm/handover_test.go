package kubeadm

import (
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// leaving returns the input of a cluster with a control plane and a worker. blocks are added to its file.
func leaving(t *testing.T, blocks string) *components.Input {
	t.Helper()
	text := `
		cluster "prod" {
		  kubernetes = "1.30.3"
		  endpoint   = "10.0.0.100:6443"
		}
		node "cp-1" {
		  role    = "control-plane"
		  address = "10.0.0.11"
		}
		node "w-1" {
		  role    = "worker"
		  address = "10.0.0.21"
		}
		` + blocks
	c, err := config.Read("cluster.hcl", config.LoadOptions{Text: []byte(text), OnNode: true, Minors: kubeversion.List{{Newest: "1.30.3"}}})
	if err != nil {
		t.Fatal(err)
	}
	in := &components.Input{Cluster: c, Facts: map[string]node.Facts{}}
	if in.Certs, err = pki.Create(c, time.Now()); err != nil {
		t.Fatal(err)
	}
	in.Payload = components.Payload{Binaries: map[string]node.Binary{}, Images: map[string]node.Image{}}
	names := strings.Fields("containerd containerd-shim-runc-v2 ctr crictl runc kube etcd etcdctl etcdutl kube-proxy pause slipway-network " +
		"coredns metrics-server local-path-provisioner loadbalancer")
	for _, name := range append(names, layout.StandardCNIPlugins()...) {
		in.Payload.Binaries[path.Base(name)] = node.Binary{}
		in.Payload.Images[name] = node.Image{Ref: "slipway.local/" + name + ":v3.6.18"}
	}
	for i, n := range c.Nodes {
		in.Facts[n.Name] = node.Facts{Systemd: true, Cgroup: 2, CPUs: 4, MemoryBytes: int64(i+1) << 33, ResolvConf: "/etc/resolv.conf",
			Addresses: map[string]string{n.Address.String(): "eth0"}, EtcdUser: node.Account{User: 379, Group: 379}}
	}
	return in
}

const vip = "load_balancer \"vip\" {}\n"

func TestHandOver(t *testing.T) {
	in := leaving(t, vip+`component "kube-controller-manager" { flags = { controllers = "-ttl" } }`)
	in.Certs.Access = in.Certs.Access.RevokeAdmin(time.Now())
	h, err := HandOver(in, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for _, r := range h.Resources(in.Cluster.Nodes[1]) {
		got += fmt.Sprintf("== %s\n%s\n", r.File.Path, r.File.Content)
	}
	const golden = "testdata/handover.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if diff := cmp.Diff(string(want), got); err != nil || diff != "" {
		t.Errorf("%s differs (%v); -update writes it again:\n%s", golden, err, diff)
	}
}

func TestManagedFirewallCannotLeave(t *testing.T) {
	in := leaving(t, vip)
	facts := in.Facts["w-1"]
	facts.Firewall.Tools = []node.FirewallTool{node.UFW}
	in.Facts["w-1"] = facts
	const want = "w-1: Slipway's service keeps its firewall open"
	if _, err := HandOver(in, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestLayoutsThatCannotLeave(t *testing.T) {
	for blocks, want := range map[string]string{
		`load_balancer "node_local" {}`: "give it an endpoint",
		vip + "metrics {}":              "remove the metrics block",
		vip + "node \"w-2\" {\n role = \"worker\"\n address = \"10.0.0.22\"\n data_directory = \"/data\"\n}": "w-2: Slipway's units mount",
	} {
		if _, err := HandOver(leaving(t, blocks), time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", blocks, err, want)
		}
	}
}
