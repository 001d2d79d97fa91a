//go:build torture

package test

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/remedy/remedytest"
	"github.com/slipway/slipway/internal/check/status"
)

// TestNoDeadEnd runs cases of the search in bootstrap/clustertest on machines. They are named as there. CASES replaces
// them, separated by semicolons.
func TestNoDeadEnd(t *testing.T) {
	cases := []string{
		"upgrade/control-planes #2,cp-2 dies",
		"upgrade/control-planes #2,cp-2 dies,spare",
		"recovery/recover #1,killed,the state is lost,doctor",
		"nothing/before,cp-1 dies,cp-2 loses its manifest",
		"nothing on one/before,cp-1 is damaged",
		"restore/before,w-1 drops SSH",
	}
	if named := os.Getenv("CASES"); named != "" {
		cases = strings.Split(strings.ReplaceAll(named, "_", " "), ";")
	}
	for _, name := range cases {
		t.Run(name, func(t *testing.T) { survive(t, name) })
	}
}

// labOperator is a [remedytest.Operator] in a lab. It is also that operator's [remedytest.Cluster].
type labOperator struct {
	remedytest.Operator
	c        *cluster
	setting  string            // a line for the kubelet block
	repairs  map[string]string // by machine, the script that repairs it
	progress int               // repairs, and commands that have succeeded wholly or in part
}

// survive runs one case in a lab of its own.
func survive(t *testing.T, name string) {
	undertaking, rest, _ := strings.Cut(name, "/")
	parts := strings.Split(rest, ",")
	at, killed := parts[0], slices.Contains(parts, "killed")
	o := &labOperator{repairs: map[string]string{}}
	o.Cluster, o.Kubernetes, o.Nodes = o, previousVersion, []string{"cp-1", "cp-2", "cp-3", "w-1"}
	switch {
	case strings.HasSuffix(undertaking, " one"), undertaking == "growth":
		o.Nodes = []string{"cp-1", "w-1"}
	case strings.HasSuffix(undertaking, " five"):
		o.Nodes = []string{"cp-1", "cp-2", "cp-3", "cp-4", "cp-5", "w-1"}
	case undertaking == "removal":
		o.Nodes = append(o.Nodes, "w-2")
	}
	o.c = newCluster(t, "deadend", "10.62.72", labMachines(o.Nodes)...)
	defer func() { t.Log("the way back:\n" + strings.Join(o.Story, "\n")) }()
	o.must("apply")
	hasOneCopy := !slices.Contains(o.Nodes, "cp-2")
	o.c.writeMark("old")
	backup, identity := o.c.archive("cluster.hcl")
	o.c.writeMark("new")
	o.Placeholders = strings.NewReplacer("BACKUP", backup, "FILE", identity, "HASH", o.c.caHash("cp-1"))
	args := strings.Fields(o.Placeholders.Replace(o.prepare(undertaking)))
	if slices.Contains(parts, "spare") {
		o.Spares = slices.DeleteFunc([]string{"cp-6", "w-2"}, func(n string) bool { return slices.Contains(o.Nodes, n) || undertaking == "removal" && n == "w-2" })
	}
	strike := func() {
		for _, disaster := range parts[1:] {
			o.strike(disaster)
		}
	}

	var problems []remedytest.Problem
	if at == "before" {
		strike()
	} else {
		problems = o.runUntil(args, at, killed, strike)
		o.Note(args, problems)
	}
	if at == "before" || killed {
		if len(args) == 0 || slices.Contains(parts, "doctor") {
			args = []string{"doctor"}
		}
		problems = o.Operator.Run(args...)
	}
	noError(t, o.Reach("doctor", args, problems))
	noError(t, o.Reach("apply", []string{"doctor"}, nil))

	o.c.becomesHealthy("cluster.hcl")
	planes := slices.DeleteFunc(slices.Clone(o.Nodes), func(n string) bool { return strings.HasPrefix(n, "w-") })
	if got := o.c.membersAt(planes[0]); got != strings.Join(planes, " ") {
		t.Errorf("the members are %q, want %q", got, planes)
	}
	o.c.must("kubectl", "get", "configmap", "old")
	if !slices.ContainsFunc(o.Story, func(line string) bool { return strings.HasPrefix(line, "$ slipway backup restore") }) {
		o.c.must("kubectl", "get", "configmap", "new")
	} else if !strings.HasPrefix(undertaking, "restore") && !hasOneCopy {
		t.Error("the way back has needed a backup")
	}
}

func labMachines(nodes []string) (machines []string) {
	for _, name := range nodes {
		machines = append(machines, name+"="+lastOctet(name))
	}
	return machines
}

// remove cuts the power of a machine, and deletes it.
func (c *cluster) remove(machine string) {
	c.run("lab", "kill", "--name", c.name, "--dir", c.labDir(), machine) // it may have shut down
	c.lab("down", machine)
}

// unattended adds the flags for a command whose output a program reads.
func unattended(args []string) []string {
	args = slices.Concat(args, []string{"-o", "json"})
	if args[0] == "doctor" || slices.Contains(args[:2], "status") {
		return args
	}
	return append(args, "--yes")
}

// writeMark creates a ConfigMap.
func (c *cluster) writeMark(name string) {
	mark := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
	_, err := c.client().CoreV1().ConfigMaps("default").Create(c.t.Context(), mark, metav1.CreateOptions{})
	noError(c.t, err)
}

// prepare does what comes before an undertaking of the search, and returns its command line.
func (o *labOperator) prepare(undertaking string) string {
	switch verb, _, _ := strings.Cut(undertaking, " "); verb {
	case "nothing":
		return ""
	case "upgrade":
		o.Kubernetes = defaultVersion
	case "rollback":
		o.Kubernetes = defaultVersion
		o.must("apply")
		return "rollback"
	case "setting":
		o.setting = "max_pods = 50"
	case "growth":
		o.Nodes = []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	case "replacement":
		o.Nodes = []string{"cp-1", "cp-2", "cp-4", "w-1"}
	case "removal":
		o.Nodes = o.Nodes[:len(o.Nodes)-1]
	case "rotation":
		return "certs rotate"
	case "end":
		o.must("certs", "rotate")
		return "certs rotate --finish"
	case "extension":
		return "certs extend"
	case "restore":
		return "backup restore BACKUP"
	case "recovery":
		o.strike("cp-2 dies")
		o.strike("cp-3 dies")
		return "etcd recover --gone cp-2,cp-3"
	case "maintenance":
		return "maintain"
	case "stop":
		return "stop"
	case "start":
		o.must("stop")
		o.c.lab("start", o.Nodes...)
		return "start"
	default:
		o.c.t.Fatalf("the search has no undertaking %q", undertaking)
	}
	return "apply"
}

// strike makes a disaster happen. It ignores the other parts of the name of a case.
func (o *labOperator) strike(disaster string) {
	machine, what, _ := strings.Cut(disaster, " ")
	breakIt := func(script, repair string) {
		o.c.exec(machine, "sh", "-ec", script)
		if repair != "" {
			o.repairs[machine] = repair
		}
	}
	switch what {
	case "dies":
		o.c.remove(machine)
		o.Dead = append(o.Dead, machine)
	case "is damaged":
		breakIt(`db=/var/lib/etcd/member/snap/db; test -f $db || exit 0; pkill -STOP -x etcd || true
			dd if=/dev/zero of=$db bs=4096 seek=2 count=$(($(stat -c %s $db) / 4096 - 2)) conv=notrunc,fsync; pkill -KILL -x etcd || true`, "")
	case "loses its manifest":
		breakIt("rm /etc/kubernetes/manifests/etcd.yaml; while pgrep -x etcd; do sleep 1; done", "")
	case "drops SSH":
		breakIt("systemctl stop ssh", "systemctl start ssh")
	case "refuses SSH":
		breakIt("mv /root/.ssh/authorized_keys /root/keys", "mv /root/keys /root/.ssh/authorized_keys")
	case "is cut off":
		breakIt(`nft 'add table inet cut; add chain inet cut in { type filter hook input priority -1; }
			add rule inet cut in tcp dport 2380 drop; add rule inet cut in tcp sport 2380 drop'`, "nft delete table inet cut")
	case "state is lost":
		noError(o.c.t, os.Rename(filepath.Join(o.c.dir, ".slipway"), filepath.Join(o.c.dir, "lost")))
	}
}

// command writes the cluster file, starts the machines that are new in it, and returns the command for args.
func (o *labOperator) command(args []string) *exec.Cmd {
	body := "load_balancer \"vip\" {}\n"
	for _, name := range o.Nodes {
		role := "control-plane"
		if strings.HasPrefix(name, "w-") {
			role = "worker"
		}
		body += nodeBlock(name, role, lastOctet(name))
		if _, err := os.Stat(filepath.Join(o.c.labDir(), "machines", name)); err != nil && !slices.Contains(o.Dead, name) {
			o.c.labUp(labMachines([]string{name})...)
		}
	}
	o.c.t.Setenv("KUBERNETES", o.Kubernetes)
	o.c.replaceIn(o.c.write(body), "kubelet {", "kubelet {\n"+o.setting)
	if args = unattended(args); args[0] == "maintain" {
		args = append(args, "--reboot", "always")
	}
	cmd := exec.CommandContext(o.c.t.Context(), o.c.binary, args...)
	cmd.Env = append(os.Environ(), "SLIPWAY_TIMEOUT=2m")
	cmd.Dir = o.c.dir
	return cmd
}

// runUntil runs a command, and calls strike when the step at begins, such as "workers #2". If kill is set, it first
// kills the command, a second later.
func (o *labOperator) runUntil(args []string, at string, kill bool, strike func()) []remedytest.Problem {
	t, began := o.c.t, time.Now()
	var output bytes.Buffer // without the events, which some commands write to standard error
	cmd := o.command(args)
	stdout, err := cmd.StdoutPipe()
	noError(t, err)
	cmd.Stderr = cmd.Stdout
	noError(t, cmd.Start())
	seen, struck := map[string]int{}, at == ""
	lines := bufio.NewScanner(stdout)
	for lines.Buffer(nil, 64<<20); lines.Scan(); {
		var e event.Event
		if json.Unmarshal(lines.Bytes(), &e) != nil || e.Kind == "" {
			fmt.Fprintln(&output, lines.Text())
		}
		if e.Kind != event.Step {
			continue
		}
		if seen[e.Subject]++; at != fmt.Sprintf("%s #%d", e.Subject, seen[e.Subject]) {
			continue
		}
		if struck = true; kill {
			time.Sleep(time.Second)
			_ = cmd.Process.Kill() // it may have ended
		}
		strike()
	}
	err = cmd.Wait()
	fmt.Printf("    %.0f s: slipway %.80s: %v\n", time.Since(began).Seconds(), strings.Join(args, " "), err)
	if !struck {
		t.Fatalf("the command has no step %q, only %v\n%s", at, seen, &output)
	}
	if cmd.ProcessState.ExitCode() == exit.Skipped { // it has done its work on the other machines
		o.progress++
	}
	if err != nil {
		return parseFailures(output.String())
	}
	if o.progress++; args[0] == "rollback" { // as its last line says
		o.Kubernetes = previousVersion
	}
	return nil
}

// parseFailures reads the errors that a command has printed as JSON. There is at least one.
func parseFailures(stderr string) (problems []remedytest.Problem) {
	for line := range strings.Lines(stderr) {
		var f struct {
			Error, Node, Remedy string
			remedy.Actions
			Diagnostics []struct {
				Summary, Detail string
				remedy.Actions
			}
		}
		if json.Unmarshal([]byte(line), &f) == nil && f.Error != "" {
			problems = append(problems, remedytest.Problem{Nodes: strings.Fields(f.Node), Text: f.Error, Remedy: f.Remedy, Actions: f.Actions})
		}
		for _, d := range f.Diagnostics {
			problems = append(problems, remedytest.Problem{Text: d.Summary, Remedy: d.Detail, Actions: d.Actions})
		}
	}
	if problems == nil {
		return []remedytest.Problem{{Text: cmp.Or(stderr, "it was killed")}}
	}
	return problems
}

func (o *labOperator) must(args ...string) {
	if problems := o.Run(o.File, args); problems != nil {
		o.c.t.Fatalf("slipway %s: %+v", args, problems)
	}
}

// Run implements [remedytest.Cluster].
func (o *labOperator) Run(_ remedytest.File, args []string) []remedytest.Problem {
	if args[0] != "doctor" && args[0] != "status" {
		return o.runUntil(args, "", false, nil)
	}
	return awaitFindings(o.c.t, func() string {
		out, _ := o.command([]string{"doctor"}).Output() // its exit code says no more than its findings
		return string(out)
	})
}

// isSettled matches the remedies for problems that do not go away by themselves.
var isSettled = regexp.MustCompile(`slipway |sshd|nodes need TCP`)

// awaitFindings returns the failures that doctor finds. It asks until there are none and no problem is settling, or until
// the same such remedy is the first twice. A cluster that has just changed needs time.
func awaitFindings(t *testing.T, doctor func() (output string)) []remedytest.Problem {
	var last string
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(10 * time.Second) {
		var d status.Diagnosis
		output := doctor()
		if err := json.NewDecoder(strings.NewReader(output[max(0, strings.Index(output, "{\n")):])).Decode(&d); err != nil {
			t.Fatal(err, output)
		}
		var problems []remedytest.Problem
		for _, f := range slices.DeleteFunc(d.Findings, func(f status.Finding) bool { return f.Warning }) {
			text := f.What + ": " + strings.Join(f.Evidence, "; ")
			problems = append(problems, remedytest.Problem{Nodes: f.Nodes, Text: text, Remedy: f.Remedy, Actions: f.Actions})
		}
		if len(problems)+len(d.Settling) == 0 || time.Now().After(end) {
			return problems
		}
		if len(problems) > 0 && isSettled.MatchString(problems[0].Remedy) {
			if last == problems[0].Remedy {
				return problems
			}
			last = problems[0].Remedy
		}
	}
}

// Repair implements [remedytest.Cluster].
func (o *labOperator) Repair(name string) bool {
	script, broken := o.repairs[name]
	if o.c.runOn(name, "true").code != 0 {
		o.c.lab("start", name)
		broken = true
	}
	if script != "" {
		o.c.runOn(name, "sh", "-c", script) // a reboot may have repaired it
		delete(o.repairs, name)
	}
	if broken {
		o.progress++
	}
	return broken
}

// Fingerprint implements [remedytest.Cluster].
func (o *labOperator) Fingerprint() string { return fmt.Sprint(o.progress) }
