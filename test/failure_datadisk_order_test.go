//go:build torture

package test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestMissingDataDiskInEveryOrder takes power from three control planes, and one data disk, and starts them in every order. Another of them was
// away while the last writes were acknowledged, so that only the third has them all. Whoever answers must know them all.
func TestMissingDataDiskInEveryOrder(t *testing.T) {
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c := newCluster(t, "disks", "10.62.0", "cp-1=11", "cp-2=12", "cp-3=13")
	file := c.write("load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13"))
	c.must("apply", "-f", file)
	written := c.keeps("cp-1", 0, 5)
	for i, missing := range planes {
		for j, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
			old, fresh := planes[(i+1+j%2)%3], planes[(i+2-j%2)%3]
			start := time.Now()
			c.lab("kill", old)
			c.has(fresh, written)
			written = c.keeps(fresh, written, 3)
			c.lab("kill", missing, fresh)
			c.unplug(missing)
			var up []string
			for _, k := range order {
				next := []string{missing, old, fresh}[k]
				up = append(up, next)
				c.lab("start", next)
				c.neverForgets(up, written, 15*time.Second)
			}
			c.has(fresh, written)
			c.lab("kill", missing)
			c.plug(missing)
			c.lab("start", missing)
			c.has(missing, written)
			t.Logf("without %s's disk, %s old, started in the order %v: %.0f s", missing, old, up, time.Since(start).Seconds())
		}
	}
	c.becomesReady(planes...)
	c.want(0, "plan", "-f", file)
}

// neverForgets asks the API servers on the machines for a while. Those that answer must know all that was written.
func (c *cluster) neverForgets(machines []string, written int, long time.Duration) {
	c.t.Helper()
	const script = `list=$(KUBECONFIG=/etc/kubernetes/admin.conf KUBECACHEDIR=/tmp/kube kubectl --request-timeout=3s get configmap -o name) && echo "$list" | grep -c kept-`
	for end := time.Now().Add(long); time.Now().Before(end); time.Sleep(time.Second) {
		for _, m := range machines {
			r := c.run("lab", "exec", "--name", c.name, "--dir", c.labDir(), m, "--", "sh", "-c", script)
			if got := strings.TrimSpace(r.stdout); got != "" && got != fmt.Sprint(written) {
				c.t.Fatalf("%s, with %q on, answers with %s of %d writes", m, slices.Sorted(slices.Values(machines)), got, written)
			}
		}
	}
}
