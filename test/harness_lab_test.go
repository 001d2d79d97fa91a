//go:build lab || torture || bench

// Package test drives the real program against real machines: a lab of systemd-nspawn hosts on this one.
package test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/template"
	"time"

	"github.com/slipway/slipway/internal/lab"
	"github.com/slipway/slipway/internal/lab/labtest"
)

// newCluster starts a lab of machines and takes it down when the test ends, however it ends.
func newCluster(t *testing.T, name, net string, nodes ...string) *cluster {
	t.Helper()
	return newClusterWith(t, nil, name, net, nodes...)
}

// newClusterWith is newCluster with more flags for lab up.
func newClusterWith(t *testing.T, flags []string, name, net string, nodes ...string) *cluster {
	t.Helper()
	labtest.Reserve(t, "lab-"+name, "subnet-"+net)
	root := sourceTree(t)
	c := &cluster{t: t, name: name, net: net, labFlags: flags, dir: filepath.Dir(labtest.Dir(t, lab.Remove)), root: root, binary: filepath.Join(root, "bin", "slipway")}
	if _, err := os.Stat(c.binary); err != nil {
		t.Fatalf("%v: run it through make, which builds the program and its bundle", err)
	}
	t.Cleanup(func() { c.must("lab", "down", "--name", name, "--dir", c.labDir()) })
	t.Cleanup(c.explainFailure)
	fmt.Printf("%s  %s: %d machines start\n", time.Now().Format(time.TimeOnly), t.Name(), len(nodes))
	c.labUp(nodes...)
	return c
}

// explainFailure logs what doctor finds in the cluster of a failed test, and the state of etcd, before the machines are
// removed.
func (c *cluster) explainFailure() {
	if _, err := os.Stat(filepath.Join(c.dir, "cluster.hcl")); err != nil || !c.t.Failed() {
		return
	}
	r := c.run("doctor", "--quiet")
	c.t.Logf("slipway doctor:\n%s%s", r.stdout, r.stderr)
	machines, err := os.ReadDir(filepath.Join(c.labDir(), "machines"))
	if err != nil {
		c.t.Log(err)
	}
	for _, m := range machines {
		c.explainEtcd(m.Name())
	}
}

// explainEtcd logs what etcd has said on a machine, where its threads wait, and how far it has applied its log. It does
// nothing for a machine that is off or has never run etcd.
func (c *cluster) explainEtcd(machine string) {
	shell := func(script string) result {
		return c.runOn(machine, "sh", "-c", script)
	}
	log := shell(`cat "$(ls -t /var/log/pods/kube-system_etcd-*/etcd/*.log | head -1)"`)
	if log.code != 0 {
		return
	}
	now := shell(`date -u; grep -h '' /proc/$(pgrep -xn etcd)/task/*/wchan | sort | uniq -c
		curl -sm 3 127.0.0.1:2381/metrics | grep -E '^etcd_server_(has_leader|proposals_|read_indexes_)'`)
	c.t.Logf("etcd on %s:\n%s%s", machine, summarizeEtcdLog(log.stdout), now.stdout)
}

// summarizeEtcdLog returns the last line of each of the last 30 messages, after the number of its lines. A member that
// hangs repeats a few messages thousands of times, which would hide the cause.
func summarizeEtcdLog(log string) string {
	message := regexp.MustCompile(`"msg":"[^"[]*`) // numbers in brackets vary
	counts := map[string]int{}
	var lines []string
	for _, line := range slices.Backward(strings.Split(strings.TrimSpace(log), "\n")) {
		text := message.FindString(line)
		counts[text]++
		if counts[text] == 1 && len(lines) < 30 {
			lines = append(lines, line)
		}
	}
	var summary strings.Builder
	for _, line := range slices.Backward(lines) {
		fmt.Fprintf(&summary, "%5d %.500s\n", counts[message.FindString(line)], line)
	}
	return summary.String()
}

func (c *cluster) labDir() string { return filepath.Join(c.dir, "lab") }

// labUp starts machines, "cp-1=11" being cp-1 at the subnet's .11, and "cp-1=11/minimal" the same of another kind
// than Debian 12 (see [lab.KindNames]). Those that run already stay as they are.
func (c *cluster) labUp(nodes ...string) {
	c.t.Helper()
	var list []string
	flags := slices.Clone(c.labFlags)
	for _, n := range nodes {
		n, kind, hasKind := strings.Cut(n, "/")
		name, last, _ := strings.Cut(n, "=")
		if hasKind {
			flags = append(flags, "--kinds", name+"="+kind)
		}
		list = append(list, name+"="+c.net+"."+last)
	}
	there := *c
	there.dir = c.root // in the source tree lab up finds the base system that others have made, and keeps it
	up := []string{"lab", "up", "--name", c.name, "--dir", c.labDir(), "--subnet", c.net + ".0/24", "--machines", strings.Join(list, ",")}
	there.must(append(up, flags...)...)
}

// lab runs a lab verb on a machine. It uses the program that has made the lab, also while an earlier one has the cluster.
func (c *cluster) lab(verb string, args ...string) string {
	c.t.Helper()
	current := *c
	current.binary = filepath.Join(sourceTree(c.t), "bin", "slipway")
	return current.must(append([]string{"lab", verb, "--name", c.name, "--dir", c.labDir()}, args...)...)
}

// exec runs a command on a machine and returns what it printed.
func (c *cluster) exec(machine string, args ...string) string {
	c.t.Helper()
	return c.lab("exec", append([]string{machine, "--"}, args...)...)
}

// inside is where this machine has a file of one of the lab's.
func (c *cluster) inside(machine, path string) string {
	return filepath.Join(c.labDir(), "machines", machine, "root", path)
}

// at is the address of a machine of the lab.
func (c *cluster) at(machine string) string { return c.net + "." + lastOctet(machine) }

// lastOctet is 11 for cp-1, 21 for w-1.
func lastOctet(machine string) string {
	kind, n, _ := strings.Cut(machine, "-")
	return map[string]string{"cp": "1", "w": "2"}[kind] + n
}

// each does the same for all machines at once.
func each(machines []string, do func(machine string) error) error {
	failures := make([]error, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		all.Go(func() {
			if err := do(m); err != nil {
				failures[i] = fmt.Errorf("%s: %w", m, err)
			}
		})
	}
	all.Wait()
	return errors.Join(failures...)
}

// write puts the cluster's file in place: header and nodes, as HCL, with NET standing for the subnet.
// The endpoint is the subnet's .100.
func (c *cluster) write(body string) string {
	c.t.Helper()
	return c.writeFile("endpoint = \""+c.net+".100:6443\"", body)
}

// writeSingle is write for a cluster that says nothing of an endpoint.
func (c *cluster) writeSingle(body string) string {
	c.t.Helper()
	return c.writeFile("", body)
}

func (c *cluster) writeFile(endpoint, body string) string {
	c.t.Helper()
	text := template.Must(template.New("").Parse(`
cluster "{{.Name}}" {
  kubernetes = "{{.Kubernetes}}"
  {{.Endpoint}}
  bundle     = "{{.Root}}/build/slipway-{{.Kubernetes}}-amd64.bundle"
}
ssh {
  user        = "root"
  private_key = "{{.Dir}}/lab/id_ed25519"
  known_hosts = "{{.Dir}}/lab/known_hosts"
}
` + sharedDisk))
	var out bytes.Buffer
	err := text.Execute(&out, map[string]string{"Name": c.name, "Kubernetes": kubernetesVersion(), "Endpoint": endpoint, "Root": c.root, "Dir": c.dir})
	if err != nil {
		c.t.Fatal(err)
	}
	out.WriteString(strings.ReplaceAll(body, "NET", c.net))
	path := filepath.Join(c.dir, "cluster.hcl")
	if err := os.WriteFile(path, out.Bytes(), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// sharedDisk is what every cluster file of a lab has to say: the machines share one disk, so each sees the whole of what all use, and syncs are
// slow while others write.
const sharedDisk = `
etcd {
  allow_slow_disk = true
}
kubelet {
  eviction_hard = { "memory.available" = "100Mi", "nodefs.available" = "2%", "imagefs.available" = "2%" }
  image_gc_high_threshold_percent = 98
  image_gc_low_threshold_percent  = 97
}
`

// nodeBlock is a node in HCL, with NET for the subnet.
func nodeBlock(name, role, last string, more ...string) string {
	return fmt.Sprintf("node %q {\n  role = %q\n  address = \"NET.%s\"\n  %s\n}\n", name, role, last, strings.Join(more, "\n  "))
}

// highlyAvailable is three control planes, two workers and a shared address.
func highlyAvailable() string {
	return "load_balancer \"vip\" {}\n" +
		nodeBlock("cp-1", "control-plane", "11") + nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13") +
		nodeBlock("w-1", "worker", "21", `labels = { zone = "a" }`) + nodeBlock("w-2", "worker", "22", `labels = { zone = "b" }`)
}

func highlyAvailableMachines() []string {
	return []string{"cp-1=11", "cp-2=12", "cp-3=13", "w-1=21", "w-2=22"}
}

// runOn runs a program on a machine through slipway lab exec. A failure of the program does not fail the test.
func (c *cluster) runOn(machine string, command ...string) result {
	c.t.Helper()
	return c.run(append([]string{"lab", "exec", "--name", c.name, "--dir", c.labDir(), machine, "--"}, command...)...)
}
