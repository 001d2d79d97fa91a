package facts

import (
	"os"
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestOtherContainerSoftwareIsFoundWhileItIsStopped(t *testing.T) {
	t.Setenv("PATH", "") // no package manager
	m := nodetest.New(t)
	for _, path := range []string{
		"/lib/systemd/system/docker.service", "/lib/systemd/system/docker.socket", "/lib/systemd/system/podman.service",
		"/etc/systemd/system/containerd.service", "/lib/systemd/system/crio.service",
		"/etc/systemd/system/k3s-agent.service", "/usr/local/bin/k3s-agent-uninstall.sh",
	} {
		nodetest.Write(t, m, path, "[Unit]")
	}
	if err := os.Symlink("/dev/null", m.Path("/etc/systemd/system/crio.service")); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range findSoftware(t.Context(), m) {
		got = append(got, s.Name+": "+s.Remove)
	}
	want := []string{
		"Docker: systemctl mask --now docker.socket docker.service",
		"containerd: systemctl disable --now containerd.service; " +
			"mv --backup=numbered /etc/systemd/system/containerd.service /root/; systemctl mask containerd.service",
		"k3s: /usr/local/bin/k3s-agent-uninstall.sh",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOverrides(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf", "[Service]\nEnvironment=X=y\nExecStart=\nExecStart=/usr/bin/kubelet $X\n")
	nodetest.Write(t, m, "/etc/systemd/system/kubelet.service.d/http-proxy.conf", "[Service]\nEnvironment=HTTP_PROXY=http://proxy\n#ExecStart=/no\n")
	nodetest.Write(t, m, "/etc/systemd/system/containerd.service.d/mine.conf", "[Service]\nLimitNOFILE=1\n")
	for range 2 {
		if got := overrides(m, "kubelet.service"); !slices.Equal(got, []string{"10-kubeadm.conf"}) {
			t.Errorf("%q", got)
		}
		// Hidden, and the package gone, it is still to be hidden: or else it would come and go.
		nodetest.Write(t, m, "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", node.EmptyDropIn)
		if err := os.RemoveAll(m.Path("/usr/lib/systemd")); err != nil {
			t.Fatal(err)
		}
	}
	if got := overrides(m, "containerd.service"); len(got) > 0 {
		t.Errorf("%q", got)
	}
}
