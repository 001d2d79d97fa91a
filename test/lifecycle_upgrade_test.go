//go:build lab || torture

package test

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// writeNext writes the cluster file with the next version, and with more blocks.
func (l *lifecycle) writeNext(blocks string) {
	l.write(planes(1, 2, 3) + blocks)
	l.replaceIn(l.file, l.bundle(), l.nextBundle)
	l.replaceIn(l.file, strconv.Quote(kubernetesVersion()), strconv.Quote(l.nextVersion))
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
	before := l.manifests("cp-1", "cp-2", "cp-3")
	l.writeNext(l.settings(`no-such-flag = "1"`))
	l.says(l.run("apply", "-f", l.file), 3, "Unknown flag", "no flag --no-such-flag")
	if after := l.manifests("cp-1", "cp-2", "cp-3"); after != before {
		t.Errorf("manifests after a refusal:\n%s", diff(before, after))
	}
}

// upgrade changes the version and the settings at once.
func (l *lifecycle) upgrade(t *testing.T) {
	l.writeNext(l.settings(""))
	plan := l.run("plan", "-f", l.file)
	l.says(plan, 2, "to "+l.nextVersion+", in this order", "/etc/kubernetes/authentication.yaml")
	if n := strings.Count(plan.stdout, "restarts kube-apiserver"); n != 3 {
		t.Errorf("the plan restarts %d API servers:\n%s", n, plan.stdout)
	}
	l.mustLog("apply", "-f", l.file)
	l.hasSnapshot()
	l.want(0, "plan", "-f", l.file)
	l.allRun(l.nextVersion)
	for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
		l.says(result{stdout: l.serverFlags(m)}, 0, "--audit-log-maxage=31", "--enable-admission-plugins=NodeRestriction,DenyServiceExternalIPs")
	}
	// A thief of a worker's certificate wants the pods of other machines.
	stolen := l.exec("w-1", "sh", "-c", "KUBECACHEDIR=/tmp/kube kubectl --kubeconfig /etc/kubernetes/kubelet.conf label node w-1 node-restriction.kubernetes.io/vault=yes 2>&1 || true")
	if !strings.Contains(stolen, "is not allowed to modify labels") {
		t.Errorf("a kubelet labels its node: %s", stolen)
	}
}

// hasSnapshot checks that the upgrade has made a snapshot, with what was written before it began.
func (l *lifecycle) hasSnapshot() {
	t := l.t
	t.Helper()
	snapshots, err := filepath.Glob(filepath.Join(l.dir, ".slipway", l.name, "snapshots", "*"+l.nextVersion+"*.slipway"))
	if err != nil || len(snapshots) == 0 {
		t.Fatalf("snapshots before the upgrade: %q, %v", snapshots, err)
	}
	if held, err := etcd.InspectSnapshot(l.plainSnapshot(snapshots[0])); err != nil || held.Revision < l.firstWrite {
		t.Errorf("the snapshot has revision %d (%v), and %d was written before the upgrade", held.Revision, err, l.firstWrite)
	}
}

// allRun checks that every kubelet and API server runs this version, and that no node is cordoned.
func (l *lifecycle) allRun(version string) {
	l.t.Helper()
	l.becomesReady(lifecycleNodes...)
	nodes := l.kubectl("get", "nodes", "--no-headers")
	if strings.Count(nodes, " "+kubeversion.GitVersion(version)+"\n") != len(lifecycleNodes) || strings.Contains(nodes, "SchedulingDisabled") {
		l.t.Errorf("not all nodes run %s and take pods:\n%s", version, nodes)
	}
	for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
		l.says(result{stdout: l.kubectl("--server", "https://"+l.at(m)+":6443", "get", "--raw", "/version")}, 0, `"`+kubeversion.GitVersion(version)+`"`)
	}
}

// serverFlags returns the command line of the machine's running API server.
func (l *lifecycle) serverFlags(machine string) string {
	return l.exec(machine, "sh", "-c", `tr '\0' ' ' </proc/$(pgrep -f ^kube-apiserver)/cmdline`)
}

// mustLog is must, and logs the events of the run.
func (l *lifecycle) mustLog(args ...string) result {
	l.t.Helper()
	r := l.run(args...)
	l.says(r, 0)
	l.t.Log(r.stderr)
	return r
}

// manifests returns the sums of the machines' static pods.
func (c *cluster) manifests(machines ...string) (all string) {
	for _, m := range machines {
		all += m + "\n" + c.exec(m, "sh", "-c", "sha256sum /etc/kubernetes/manifests/*")
	}
	return all
}
