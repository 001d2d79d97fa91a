package resource_test

import (
	"os"
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/node/selinux"
)

// newSELinuxMachine returns a machine whose policy gives each file the type CLASS_t. The labels are real attributes.
// TestSELinux in test/ has a real policy.
func newSELinuxMachine(t *testing.T) machine.Machine {
	needtest.Root(t, "set security attributes")
	m := nodetest.New(t)
	if label, err := selinux.ReadLabel(m.Root); err != nil || label != "" {
		t.Skipf("this host labels files itself: %q, %v", label, err)
	}
	nodetest.Write(t, m, "/sys/fs/selinux/context", "")
	nodetest.FakeProgram(t, "matchpathcon", "class=$4; shift 4; for path; do echo system_u:object_r:${class}_t:s0; done")
	return m
}

func setType(t *testing.T, m machine.Machine, path, name string) {
	t.Helper()
	if err := selinux.SetLabel(m.Path(path), selinux.Label("system_u:object_r:"+name+":s0")); err != nil {
		t.Fatal(err)
	}
}

func checkTypes(t *testing.T, m machine.Machine, want map[string]string) {
	t.Helper()
	for path, name := range want {
		if label, err := selinux.ReadLabel(m.Path(path)); err != nil || label.Type() != name {
			t.Errorf("%s has the label %q (%v), want the type %q", path, label, err, name)
		}
	}
}

func TestOwnFilesAndDirectoriesGetThePolicysLabels(t *testing.T) {
	m := newSELinuxMachine(t)
	nodetest.Write(t, m, "/etc/hosts", "")
	s := nodetest.State(nodetest.File("/etc/kubernetes/a", "a"), nodetest.File("/etc/kubernetes/b", "b"))
	convergetest.Converge(t, m, s)
	want := map[string]string{"/etc": "", "/etc/hosts": "", "/etc/kubernetes": "dir_t", "/etc/kubernetes/b": "file_t"}
	checkTypes(t, m, want)

	setType(t, m, "/etc/kubernetes", "tmp_t")
	drift := []string{`update file /etc/kubernetes/a: /etc/kubernetes has the SELinux type "tmp_t", want "dir_t"`}
	if got := convergetest.Diff(t, m, s); !slices.Equal(got, drift) {
		t.Errorf("got %q, want %q", got, drift)
	}
	convergetest.Converge(t, m, s)
	checkTypes(t, m, want)
}

func TestRelabelingAProgramLeavesItsHardLinkAlone(t *testing.T) {
	m := newSELinuxMachine(t)
	s := nodetest.State(nodetest.StoreBinary(t, m, "/bin/kube", "a program"))
	convergetest.Converge(t, m, s)
	if err := os.Link(m.Path("/bin/kube"), m.Path("/in-the-image")); err != nil {
		t.Fatal(err)
	}
	setType(t, m, "/in-the-image", "container_file_t")
	convergetest.Converge(t, m, s)
	checkTypes(t, m, map[string]string{"/bin/kube": "file_t", "/in-the-image": "container_file_t"})
}

func TestAReplacedFileKeepsItsLabel(t *testing.T) {
	m := newSELinuxMachine(t)
	nodetest.Write(t, m, "/etc/fstab", "old")
	setType(t, m, "/etc/fstab", "their_t")
	if err := files.ReplacePrivate(m.Path("/etc/fstab"), []byte("new")); err != nil {
		t.Fatal(err)
	}
	checkTypes(t, m, map[string]string{"/etc/fstab": "their_t"})
}
