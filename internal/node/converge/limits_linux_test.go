package converge_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestTakeoverKeepsLimits: the drop-ins have the limits of the replaced files, in the order in which systemd read them.
func TestTakeoverKeepsLimits(t *testing.T) {
	const packaged = "/usr/lib/systemd/system"
	m := nodetest.New(t)
	for path, text := range map[string]string{
		packaged + "/containerd.service":                "ExecStart=/usr/bin/containerd\nLimitNOFILE = infinity\nTasksMax=infinity\nLimitCORE=0\n#LimitAS=1",
		layout.Units + "/containerd.service.d/10.conf":  "LimitNOFILE=4096:8192",
		packaged + "/kubelet.service":                   "LimitNOFILE=1", // hidden by the next
		layout.Units + "/kubelet.service":               "ExecStart=/usr/bin/kubelet\nLimitMEMLOCK=64M",
		layout.Units + "/kubelet.service.d/a.conf":      "TasksMax=1",
		packaged + "/kubelet.service.d/kubeadm.conf":    "ExecStart=\nExecStart=/usr/bin/kubelet\nTasksMax=2\nLimitMEMLOCK=\nEnvironment=A=b",
		layout.Units + "/kubelet.service.d/zzzzzz.conf": "TasksMax=3",
	} {
		nodetest.Write(t, m, path, "[Service]\n"+text+"\n")
	}
	s := nodetest.State(
		nodetest.File(layout.Units+"/containerd.service", "ours"),
		nodetest.File(layout.Units+"/kubelet.service", "ours"),
		nodetest.File(layout.Units+"/kubelet.service.d/kubeadm.conf", node.EmptyDropIn),
	)
	for _, s.TakeOver = range []bool{true, true, false} {
		convergetest.Converge(t, m, s)
		for service, want := range map[string][]string{
			layout.ContainerdService: {"LimitNOFILE=infinity", "LimitCORE=0", "LimitNOFILE=4096:8192"},
			layout.KubeletService:    {"LimitMEMLOCK=64M", "TasksMax=1", "TasksMax=2", "LimitMEMLOCK=", "TasksMax=3"},
		} {
			if got := dropInSettings(t, m.Path(layout.Units, service+".d")); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", service, got, want)
			}
		}
	}
}

func dropInSettings(t *testing.T, dir string) (settings []string) {
	t.Helper()
	files, err := filepath.Glob(dir + "/*.conf")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		settings = append(settings, slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return !strings.Contains(line, "=") })...)
	}
	return settings
}
