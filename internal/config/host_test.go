package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func withTwoNodes(blocks string) string {
	return `cluster "a" { kubernetes = "` + kubeversion.Default() + `" }
node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
}
node "w" {
  role    = "worker"
  address = "10.0.0.2"
  labels  = { disk = "nvme" }
}
` + blocks + "\n"
}

func TestOperatorsFilesStayOutOfTheDeclaration(t *testing.T) {
	path := source(t, withTwoNodes(`
host "nvme" {
  nodes   = { disk = "nvme" }
  sysctls = { "vm.nr_hugepages" = 1024 }
  modules = ["nvme-tcp"]
  files   = { "/etc/a" = { source = "tokens.csv", mode = "0600" } }
}
host {
  sysctls = { "vm.nr_hugepages" = 0, "net.ipv4.ip_forward" = 1 }
  files   = { "/etc/a" = "hunter2\n", "/etc/kubernetes/manifests/kube-vip.yaml" = "hunter2\n" }
}
component "kube-apiserver" { files = { token-auth-file = "tokens.csv" } }`))
	write(t, filepath.Join(filepath.Dir(path), "tokens.csv"), []byte("hunter2,a,b\n"), 0o600)
	c := load(t, path, LoadOptions{NoSSH: true})
	plane, worker := c.HostOf(c.Nodes[0]), c.HostOf(c.Nodes[1])
	if plane.Sysctls["vm.nr_hugepages"] != "0" || plane.Modules != nil || plane.Files["/etc/a"].Mode != 0o644 || c.KeepsHosts() {
		t.Errorf("control plane: %+v", plane)
	}
	if f := worker.Files["/etc/a"]; worker.Sysctls["vm.nr_hugepages"] != "1024" || worker.Modules[0] != "nvme_tcp" || f.Mode != 0o600 || string(f.Content) != "hunter2,a,b\n" {
		t.Errorf("worker: %+v", worker)
	}
	text := Write(c)
	for _, word := range []string{"hunter2", "tokens.csv", "hugepages", "/etc/a"} {
		if strings.Contains(string(text), word) {
			t.Errorf("the declaration has %q:\n%s", word, text)
		}
	}
	for _, other := range []*Cluster{reload(t, text), load(t, source(t, string(text)), LoadOptions{NoSSH: true})} {
		if !other.KeepsHosts() || !other.HasFile("kube-apiserver", "token-auth-file") {
			t.Errorf("this would undo the operator's files:\n%s", text)
		}
	}
}

func TestStoredDeclarationPutsNothingOnHosts(t *testing.T) {
	for _, block := range []string{
		`host { sysctls = { "kernel.core_pattern" = "|/bin/sh" } }`, `host { modules = ["evil"] }`,
		`host { files = { "/etc/cron.d/a" = "a\n" } }`, `component "kube-apiserver" { files = { token-auth-file = "/etc/passwd" } }`,
	} {
		if _, err := ReadStored("it", []byte(withTwoNodes(block)), LoadOptions{}); err == nil {
			t.Errorf("accepted: %s", block)
		}
	}
}

func TestRefusedSettings(t *testing.T) {
	for block, want := range map[string]string{
		`host { sysctls = { "net.ipv4.ip_forward" = 0 } }`:                                        "network needs 1",
		`host { sysctls = { "net/ipv4/ip_forward" = 0 } }`:                                        "Bad sysctl",
		`host { sysctls = { "fs.inotify.max_user_watches" = 100 } }`:                              "Raise it",
		`host { modules = ["a b=1"] }`:                                                            "modprobe.d",
		`host { files = { "/etc/x/../passwd" = "a\n" } }`:                                         "clean absolute path",
		`host { files = { "/etc/kubernetes/pki/a" = "a\n" } }`:                                    "component block",
		`host { files = { "/etc/systemd/system/kubelet.service.d/a.conf" = "a\n" } }`:             "kubelet block",
		`host { files = { "/etc/kubernetes/manifests/etcd.yaml" = "a\n" } }`:                      "Slipway's static pod",
		`host { files = { "/etc/kubernetes/manifests/a/b.yaml" = "a\n" } }`:                       "component",
		`host { files = { "/etc/cron.d/a" = { content = "", mode = "0666" } } }`:                  "every user",
		`host { files = { "/var/lib" = "a\n" } }`:                                                 "Protected path",
		`host { files = { "/etc/a" = "one line" } }`:                                              "cannot be read",
		`host { files = { "/etc/a" = { content = "", mode = "4755" } } }`:                         "mode must be",
		`component "kube-apiserver" { files = { client-ca-file = "a" } }`:                         "takes no file",
		"metrics {}\n" + `component "kube-scheduler" { flags = { bind-address = "0.0.0.0" } }`:    "Port taken",
		"dns {\n" + `forward "." { servers = ["10.96.0.10"] }` + "\n}":                            "in a circle",
		"dns {\nenabled = false\n" + `forward "example.com" { servers = ["192.0.2.53"] }` + "\n}": "turns off",
	} {
		refused(t, source(t, withTwoNodes(block)), LoadOptions{NoSSH: true}, want)
	}
}

// A file would get past the checks of those blocks, and take effect at some later restart.
func TestHostBlockCannotConfigureContainerd(t *testing.T) {
	withFile := func(name string) string { return withTwoNodes(`host { files = { "` + name + `" = "a\n" } }`) }
	for _, name := range []string{
		"/etc/containerd/config.toml", "/etc/containerd/conf.d/a.toml", "/etc/containerd/certs.d/a/hosts.toml",
		"/etc/systemd/system/containerd.service.d/a.conf",
	} {
		refused(t, source(t, withFile(name)), LoadOptions{NoSSH: true}, "Use the containerd and registry blocks")
	}
	load(t, source(t, withFile("/etc/containerd/runsc.toml")), LoadOptions{NoSSH: true})
}

func TestHostBlockCannotLockSlipwayOut(t *testing.T) {
	withFile := func(name string) string { return withTwoNodes(`host { files = { "` + name + `" = "a\n" } }`) }
	for _, name := range []string{
		"/root/.ssh/authorized_keys", "/etc/ssh/ssh_host_rsa_key", "/etc/ssh/sshd_config", "/etc/ssh/sshd_config.d/a.conf",
		"/etc/systemd/system/ssh.service.d/a.conf", "/etc/sudoers", "/etc/sudoers.d/a", "/etc/pam.d/sshd", "/etc/nologin",
		"/home/ops/.bashrc", "/etc/netplan/50-a.yaml", "/etc/systemd/network/10-a.network", "/etc/network/interfaces",
		"/etc/nftables.conf", "/etc/firewalld/zones/public.xml", "/usr/lib/systemd/network/10-a.link",
		"/boot/grub/grub.cfg", "/etc/crypttab", "/etc/systemd/system/default.target",
	} {
		refused(t, source(t, withFile(name)), LoadOptions{NoSSH: true}, "lock Slipway out")
	}
	for _, name := range []string{
		"/etc/security/limits.d/a.conf", "/etc/ssh/ssh_known_hosts", "/etc/hosts",
		"/etc/NetworkManager/conf.d/calico.conf", "/etc/systemd/networkd.conf.d/cilium.conf",
	} {
		load(t, source(t, withFile(name)), LoadOptions{NoSSH: true})
	}
}
