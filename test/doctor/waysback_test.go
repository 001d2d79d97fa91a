//go:build torture

package doctor

import (
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy/remedytest"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/test/harness"
)

// TestWaysBack strikes clusters with disasters. The printed text must lead back with at most two commands, and Slipway must
// refuse none of them.
func TestWaysBack(t *testing.T) {
	t.Run("a move loses its survivor", moveLosesSurvivor)
	t.Run("a backup from before a move", backupFromBeforeMove)
	t.Run("a backup with a dead webhook", backupWithDeadWebhook)
	t.Run("new host keys", newHostKeys)
	t.Run("an early death in the first apply", func(t *testing.T) { deathInFirstApply(t, "install #1") })
	t.Run("a late death in the first apply", func(t *testing.T) { deathInFirstApply(t, "cp-2 machines done") })
	t.Run("a death in a restore", deathInRestore)
	t.Run("a recovery on a full disk", recoveryOnFullDisk)
	t.Run("a backup with a removed worker", backupWithRemovedWorker)
	t.Run("deaths are noticed", deathsAreNoticed)
	t.Run("given-up machines return", givenUpReturn)
	t.Run("replaced machines return", replacedReturn)
	t.Run("a replaced machine boots after a power cut", replacedBootsAlone)
	t.Run("all data is deleted", allDataIsDeleted)
}

// withThreePlanes returns the operator of a running cluster, which has the ConfigMap old.
func withThreePlanes(t *testing.T) *labOperator { return running(t, "cp-1", "cp-2", "cp-3", "w-1") }

func running(t *testing.T, nodes ...string) *labOperator {
	o := newLabOperator(t, harness.DefaultVersion, nodes...)
	o.must("apply")
	writeMark(o.c, "old")
	return o
}

// comesBack follows the remedies for the problems of the command line args, until doctor finds nothing.
func (o *labOperator) comesBack(args []string, problems []remedytest.Problem) {
	t := o.c.T
	o.Note(args, problems)
	told := len(o.Story)
	harness.NoError(t, o.Reach("doctor", args, problems))
	commands := slices.DeleteFunc(slices.Clone(o.Story[told:]), func(line string) bool {
		return !strings.HasPrefix(line, "$ slipway ") || line == "$ slipway doctor"
	})
	if len(commands) > 2 || len(o.Refused) > 0 {
		t.Errorf("the way back has the commands %q, of which %q were refused; want at most two, and no refusal", commands, o.Refused)
	}
	o.c.Want(0, "plan")
}

// followsDoctor follows the remedies for what doctor finds, which must be something.
func (o *labOperator) followsDoctor() {
	args := []string{"doctor"}
	problems := o.Run(o.File, args)
	if len(problems) == 0 {
		o.c.T.Fatal("doctor finds nothing")
	}
	o.comesBack(args, problems)
}

// survives runs a command line, lets the disasters strike when the step at begins, and follows the remedies.
func (o *labOperator) survives(line, at string, disasters ...string) {
	args := strings.Fields(line)
	o.comesBack(args, o.runUntil(args, at, false, func() {
		for _, disaster := range disasters {
			o.strike(disaster)
		}
	}))
}

func (o *labOperator) moveControlPlanes() {
	for name, octet := range map[string]string{"cp-1": "31", "cp-2": "32", "cp-3": "33"} {
		o.octets[name] = octet
		o.c.Readdress(name, o.c.Net+"."+octet)
	}
}

func moveLosesSurvivor(t *testing.T) {
	o := withThreePlanes(t)
	o.Spares = []string{"cp-4"}
	o.c.LabUp(harness.LabMachines(o.Spares)...) // later, the lab would wait for the others at their former addresses
	o.moveControlPlanes()
	o.survives("apply", "recover #1", survivorOf(o)+" dies")
	o.c.Must("kubectl", "get", "configmap", "old")
	if out := o.c.Must("status"); strings.Contains(out, "restored copy") {
		t.Errorf("the cluster has become a copy:\n%s", out)
	}
}

// survivorOf returns the control plane from whose data the next apply rebuilds etcd.
func survivorOf(o *labOperator) string {
	o.writeFile()
	var p plan.Plan
	r := o.c.Run("plan", "-o", "json")
	r.Decode(o.c.T, &p)
	for _, s := range p.Steps {
		if s.Name == "recover" {
			return s.Nodes[0]
		}
	}
	o.c.T.Fatalf("the plan has no step recover:\n%s", r.Stdout)
	return ""
}

func backupFromBeforeMove(t *testing.T) {
	o := withThreePlanes(t)
	backup, _ := o.c.Archive("cluster.hcl")
	o.moveControlPlanes()
	o.must("apply")
	o.must("backup", "restore", backup)
	server, client := o.c.StartIdlePod("server", "cp-1", 0), o.c.StartIdlePod("client", "w-1", 0)
	listener, err := harness.InPod(server, func() (net.Listener, error) { return net.Listen("tcp", ":7") })
	harness.NoError(t, err)
	defer listener.Close()
	conn, err := harness.InPod(client, func() (net.Conn, error) { return net.DialTimeout("tcp", server.Address+":7", 5*time.Second) })
	if err != nil {
		t.Fatalf("a pod of w-1 does not reach one of cp-1: %v", err)
	}
	conn.Close()
	o.c.Want(0, "plan")
}

func backupWithDeadWebhook(t *testing.T) {
	o := running(t, "cp-1", "w-1")
	o.c.Apply(`apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
- name: policy.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: default, name: policy}}
  rules: [{operations: ["*"], apiGroups: ["", apps], apiVersions: ["*"], resources: ["*"]}]
`)
	backup, _ := o.c.Archive("cluster.hcl")
	o.c.Kubectl("delete", "validatingwebhookconfiguration", "policy")
	args := []string{"backup", "restore", backup}
	problems := o.Run(o.File, args)
	if len(problems) == 0 || !strings.Contains(problems[0].Text, "policy.example.com") {
		t.Errorf("the restore ends with %+v, want an error that names the webhook", problems)
	}
	o.comesBack(args, problems)
}

func newHostKeys(t *testing.T) {
	o := withThreePlanes(t)
	for _, disaster := range []string{"cp-1 has a new host key", "cp-2 has a new host key", "cp-3 is cut off"} {
		o.strike(disaster)
	}
	findings := o.Operator.Run("doctor")
	if len(findings) == 0 {
		t.Error("doctor finds nothing")
	}
	for _, found := range findings {
		if strings.Contains(found.Remedy, "--gone") || strings.Contains(found.Remedy, "delete node") {
			t.Errorf("doctor offers to give up machines that live: %+v", found)
		}
	}
	if refusal := o.Operator.Run("etcd", "recover", "--gone", "cp-1,cp-2"); len(refusal) == 0 || !refusal[0].IsRefusal {
		t.Errorf("a recovery without them ends with %+v, want a refusal", refusal)
	}
}

func deathInFirstApply(t *testing.T, at string) {
	o := newLabOperator(t, harness.DefaultVersion, "cp-1", "cp-2", "cp-3", "w-1")
	o.Spares = []string{"cp-4"}
	var died time.Time
	args := []string{"apply"}
	problems := o.runUntil(args, at, false, func() {
		o.strike("cp-2 dies")
		died = time.Now()
	})
	if waited := time.Since(died); waited >= commandTimeout {
		t.Errorf("apply has waited for the dead machine for %s, its whole timeout", waited)
	}
	o.comesBack(args, problems)
}

func deathInRestore(t *testing.T) {
	o := withThreePlanes(t)
	o.Spares = []string{"cp-4"}
	backup, _ := o.c.Archive("cluster.hcl")
	args := []string{"backup", "restore", backup}
	o.comesBack(args, o.runUntil(args, "ready #1", false, func() {
		writeMark(o.c, "new")
		o.strike("cp-2 dies")
	}))
	o.c.Must("kubectl", "get", "configmap", "old", "new")
}

// ballast is the file that fills the operator's disk.
const ballast = "ballast"

func recoveryOnFullDisk(t *testing.T) {
	o := newLabOperator(t, harness.DefaultVersion, "cp-1", "cp-2", "cp-3", "w-1")
	o.Spares = []string{"cp-4", "cp-5"}
	disk := filepath.Join(o.c.Dir, ".slipway")
	o.c.OnHost("mount", "--mkdir=0700", "-t", "tmpfs", "-o", "size=200m,mode=0700", "tmpfs", disk)
	t.Cleanup(func() { o.c.OnHost("umount", disk) })
	o.must("apply")
	writeMark(o.c, "old")
	o.strike("cp-2 dies")
	o.strike("cp-3 dies")
	if exec.CommandContext(t.Context(), "cp", "/dev/zero", filepath.Join(disk, ballast)).Run() == nil {
		t.Fatal("the disk is not full")
	}
	o.survives("etcd recover --gone cp-2,cp-3", "")
	o.c.Must("kubectl", "get", "configmap", "old")
}

func backupWithRemovedWorker(t *testing.T) {
	o := running(t, "cp-1", "w-1", "w-2")
	backup, _ := o.c.Archive("cluster.hcl")
	orphan := o.c.Kubectl("get", "pods", "-n", "kube-system", "-l", "k8s-app=kube-proxy", "--field-selector", "spec.nodeName=w-2",
		"-o", "jsonpath={.items[0].metadata.name}")
	o.Nodes = []string{"cp-1", "w-1"}
	for _, args := range [][]string{{"apply"}, {"backup", "restore", backup}} {
		out, err := o.command(args).CombinedOutput()
		if err != nil {
			t.Fatalf("slipway %s: %v\n%s", args, err, out)
		}
		if strings.Contains(string(out), orphan) {
			t.Errorf("slipway %s waits for %s, whose Node is gone:\n%s", args, orphan, out)
		}
	}
}

func deathsAreNoticed(t *testing.T) {
	o := running(t, "cp-1", "cp-2", "cp-3", "w-1", "w-2")
	o.c.Apply(strings.Replace(o.c.WebShop(2), "terminationGracePeriodSeconds: 1", "nodeSelector: {kubernetes.io/hostname: w-1}", 1))
	o.setting = "max_pods = 50"
	args := []string{"apply"}
	problems := o.runUntil(args, "workers #1", false, func() { o.strike("w-1 dies") })
	if len(problems) == 0 || !strings.Contains(problems[0].Text, "does not answer") {
		t.Errorf("the drain ends with %+v, want an error that says that w-1 does not answer", problems)
	}
	o.c.Apply(o.c.WebShop(2)) // doctor would rightly report pods that only fit w-1
	o.comesBack(args, problems)

	o.strike("cp-2 dies")
	time.Sleep(20 * time.Second)
	if out := o.c.Run("doctor").Stdout; strings.Contains(out, "although it runs") {
		t.Errorf("doctor takes a dead machine for a living one:\n%s", out)
	}
}

// givenUpReturn starts two control planes that a recovery has removed. Together they would have a quorum.
func givenUpReturn(t *testing.T) {
	o := withThreePlanes(t)
	all := o.Nodes
	o.c.Lab("kill", "cp-1", "cp-2")
	o.Nodes = []string{"cp-3", "w-1"}
	o.must("etcd", "recover", "--gone", "cp-1,cp-2")
	writeMark(o.c, "new")
	o.c.Lab("start", "cp-1", "cp-2")
	for _, name := range []string{"cp-1", "cp-2"} {
		o.c.AwaitOutput(name, "told", "grep -qs 'permanently removed' /var/log/pods/*_etcd-*/*/*.log && echo told")
	}
	o.c.Must("kubectl", "get", "configmap", "new")
	o.Nodes = all
	o.followsDoctor()
	o.c.Must("kubectl", "get", "configmap", "new")
}

// replacedReturn restores on a new machine. The old control planes come back twice: they were only cut off, and they boot.
// At the boot, a firewall drops the datagrams.
func replacedReturn(t *testing.T) {
	o := withThreePlanes(t)
	backup, _ := o.c.Archive("cluster.hcl")
	outdated := filepath.Join(o.c.Dir, "outdated")
	o.c.OnHost("sh", "-ec", `mkdir "$1"; cp -a "$0/cluster.hcl" "$0/.slipway" "$1"`, o.c.Dir, outdated)
	o.c.LabUp("cp-4=14")
	plugBack := o.c.Isolate("cp-1", "cp-2", "cp-3")
	o.Nodes = []string{"cp-4", "w-1"}
	o.must("backup", "restore", backup, "--gone", "cp-1,cp-2,cp-3", "--accept", "replace-original")
	writeMark(o.c, "new")
	o.c.Exec("cp-1", "kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "get", "configmap", "old") // it is a second cluster
	o.c.Lab("kill", "cp-2", "cp-3")
	plugBack("cp-1")
	o.c.AwaitGivenUp("cp-1")

	o.c.Exec("cp-4", "nft", "add table inet between; add chain inet between out { type filter hook output priority 0; };",
		"add rule inet between out udp dport 10272 drop")
	o.c.StartGivenUp("cp-2", "cp-3")
	o.c.Says(o.c.Run("apply", "-f", filepath.Join(outdated, "cluster.hcl")), exit.Machine, "check that the cluster file is up to date")
	o.Nodes = []string{"cp-2", "cp-4", "w-1"}
	o.must("apply")
	o.c.Must("kubectl", "get", "configmap", "new")
	o.c.Want(0, "plan")
}

// replacedBootsAlone starts a replaced control plane while the present one is off. Only the worker can tell it.
func replacedBootsAlone(t *testing.T) {
	o := running(t, "cp-1", "w-1")
	backup, _ := o.c.Archive("cluster.hcl")
	o.c.LabUp("cp-4=14")
	o.c.Lab("kill", "cp-1")
	o.Nodes = []string{"cp-4", "w-1"}
	o.must("backup", "restore", backup, "--gone", "cp-1", "--accept", "replace-original")
	o.c.AwaitOutput("w-1", "kept", "test -s /var/lib/slipway/stop-notices.json && echo kept")
	o.c.Exec("w-1", "nft", "add table inet sent; add chain inet sent out { type filter hook output priority 0; };",
		"add rule inet sent out udp dport 10272 counter")
	writeMark(o.c, "new")
	o.c.Want(0, "plan")
	o.c.Exec("w-1", "sh", "-ec", "sleep 2; nft list table inet sent | grep 'packets 0 '")

	o.c.Lab("kill", "cp-4", "w-1")
	o.c.Lab("start", "w-1")
	o.c.StartGivenUp("cp-1")
	o.c.Lab("start", "cp-4")
	o.c.AwaitOutput("cp-4", "configmap/new", "kubectl --kubeconfig /etc/kubernetes/admin.conf get configmap new -o name")
}

func allDataIsDeleted(t *testing.T) {
	o := running(t, "cp-1", "w-1")
	backup, _ := o.c.Archive("cluster.hcl")
	o.Placeholders = strings.NewReplacer("BACKUP", backup)
	o.c.Exec("cp-1", "sh", "-ec", "rm -r /var/lib/etcd/member; pkill -KILL -x etcd")
	o.followsDoctor()
	o.c.Must("kubectl", "get", "configmap", "old")
}
