package facts

import (
	"os"
	"slices"
	"testing"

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
