//go:build lab || torture

package upgrade

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/test/harness"
)

// writeNext writes the cluster file with the next version, and with more blocks.
func (l *lifecycle) writeNext(blocks string) {
	l.Write(harness.Planes(1, 2, 3) + blocks)
	l.ReplaceIn(l.file, l.Bundle(), l.nextBundle)
	l.ReplaceIn(l.file, strconv.Quote(harness.KubernetesVersion()), strconv.Quote(l.nextVersion))
}

// settings returns blocks that let the provider's people log in, and that set flags of the API servers: two, and this one.
func (l *lifecycle) settings(flag string) string {
	return l.people.block() + `component "kube-apiserver" {
  flags = {
    audit-log-maxage         = "31"
    enable-admission-plugins = "DenyServiceExternalIPs"
    ` + flag + `
  }
}
`
}

func (l *lifecycle) unknownFlagIsRefused(t *testing.T) {
	before := l.Manifests("cp-1", "cp-2", "cp-3")
	l.writeNext(l.settings(`no-such-flag = "1"`))
	l.Says(l.Run("apply", "-f", l.file), 3, "Unknown flag", "no flag --no-such-flag")
	if after := l.Manifests("cp-1", "cp-2", "cp-3"); after != before {
		t.Errorf("manifests after a refusal:\n%s", harness.DiffLines(before, after))
	}
}

// upgrade changes the version and the settings at once.
func (l *lifecycle) upgrade(t *testing.T) {
	l.writeNext(l.settings(""))
	plan := l.Run("plan", "-f", l.file)
	l.Says(plan, 2, "to "+l.nextVersion+".", "Clients will notice", "/etc/kubernetes/authentication.yaml")
	if !regexp.MustCompile(`↻ kube-apiserver.* on cp-1, cp-2, cp-3`).MatchString(plan.Stdout) {
		t.Errorf("the plan does not restart all API servers:\n%s", plan.Stdout)
	}
	l.mustLog("apply", "-f", l.file)
	l.hasSnapshot()
	l.Want(0, "plan", "-f", l.file)
	l.allRun(l.nextVersion)
	for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
		l.Says(harness.Result{Stdout: l.serverFlags(m)}, 0, "--audit-log-maxage=31", "--enable-admission-plugins=NodeRestriction,DenyServiceExternalIPs")
	}
	// A thief of a worker's certificate wants the pods of other machines.
	stolen := l.Exec("w-1", "sh", "-c", "KUBECACHEDIR=/tmp/kube kubectl --kubeconfig /etc/kubernetes/kubelet.conf label node w-1 node-restriction.kubernetes.io/vault=yes 2>&1 || true")
	if !strings.Contains(stolen, "is not allowed to modify labels") {
		t.Errorf("a kubelet labels its node: %s", stolen)
	}
}

// hasSnapshot checks that the upgrade has made a snapshot, with what was written before it began.
func (l *lifecycle) hasSnapshot() {
	t := l.T
	t.Helper()
	snapshots, err := filepath.Glob(filepath.Join(l.Dir, ".slipway", l.Name, "snapshots", "*"+l.nextVersion+"*.slipway"))
	if err != nil || len(snapshots) == 0 {
		t.Fatalf("snapshots before the upgrade: %q, %v", snapshots, err)
	}
	if held, err := etcd.InspectSnapshot(l.PlainSnapshot(snapshots[0])); err != nil || held.Revision < l.firstWrite {
		t.Errorf("the snapshot has revision %d (%v), and %d was written before the upgrade", held.Revision, err, l.firstWrite)
	}
}

// allRun checks that every kubelet and API server runs this version, and that no node is cordoned.
func (l *lifecycle) allRun(version string) {
	l.T.Helper()
	l.BecomesReady(lifecycleNodes...)
	nodes := l.Kubectl("get", "nodes", "--no-headers")
	if strings.Count(nodes, " "+kubeversion.GitVersion(version)+"\n") != len(lifecycleNodes) || strings.Contains(nodes, "SchedulingDisabled") {
		l.T.Errorf("not all nodes run %s and take pods:\n%s", version, nodes)
	}
	for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
		l.Says(harness.Result{Stdout: l.Kubectl("--server", "https://"+l.At(m)+":6443", "get", "--raw", "/version")}, 0, `"`+kubeversion.GitVersion(version)+`"`)
	}
}

// serverFlags returns the command line of the machine's running API server.
func (l *lifecycle) serverFlags(machine string) string {
	return l.Exec(machine, "sh", "-c", `tr '\0' ' ' </proc/$(pgrep -f ^kube-apiserver)/cmdline`)
}

// mustLog is must, and logs the events of the run.
func (l *lifecycle) mustLog(args ...string) harness.Result {
	l.T.Helper()
	r := l.Run(args...)
	l.Says(r, 0)
	l.T.Log(r.Stderr)
	return r
}
