//go:build torture

package test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// earlierCommit is the last one whose clusters have no record, and whose cluster IDs come from the CA.
const earlierCommit = "276d713e"

// TestEarlierRelease lets this program take on a cluster that earlierCommit has made, while a client writes.
// EARLIER_TREE names a source tree of that commit in which make bundle has run; without it, the test builds one.
func TestEarlierRelease(t *testing.T) {
	tree := os.Getenv("EARLIER_TREE")
	if tree == "" {
		tree = t.TempDir()
		build := exec.Command("sh", "-c", `git -C .. archive "$1" | tar -x -C "$2" && make -C "$2" bundle`, "build", earlierCommit, tree)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	t.Setenv("KUBERNETES", "1.36.3")
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c := newCluster(t, "earlier", "10.55.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	body := "load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13")
	old := *c
	old.root, old.binary = tree, filepath.Join(tree, "bin", "slipway")
	old.must("apply", "-f", old.write(body))
	c.write(body)
	colleague := c.checkout("colleague", true)
	old.must("apply", "-f", old.write(body+nodeBlock("w-1", "worker", "21")))
	var before, after struct{ ID string }
	old.decode(&before, "plan", "-o", "json")
	earlierFile := c.checkout("earlier", true)

	c.strangerCannotDestroy()
	c.says(c.run("apply", "-f", colleague, "--yes"), 3, "no record yet of who added these", "node w-1")

	file := c.write(body + nodeBlock("w-1", "worker", "21"))
	ctx, stop := context.WithCancel(t.Context())
	configMaps := c.client().CoreV1().ConfigMaps("default")
	var acknowledged []string
	var mostDown int
	var watchers sync.WaitGroup
	watchers.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			o := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("write-", i)}}
			if _, err := configMaps.Create(ctx, o, metav1.CreateOptions{}); err == nil {
				acknowledged = append(acknowledged, o.Name)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	wasDown := map[string]bool{}
	watchers.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			down := 0
			for _, m := range planes {
				conn, err := net.DialTimeout("tcp", c.at(m)+":2379", 5*time.Second)
				if err != nil {
					down, wasDown[m] = down+1, true
				} else {
					conn.Close()
				}
			}
			mostDown = max(mostDown, down)
		}
	})
	r := c.run("apply", "-f", file)
	stop()
	watchers.Wait()
	c.says(r, 0, "The cluster is up")
	have := c.asAdmin("cp-1", "get", "configmaps", "-o", "name")
	lost := slices.DeleteFunc(slices.Clone(acknowledged), func(name string) bool { return strings.Contains(have, "/"+name+"\n") })
	t.Logf("%.0f s; %d writes acknowledged, %d lost; %d etcd members restarted, at most %d at a time", r.took.Seconds(), len(acknowledged), len(lost), len(wasDown), mostDown)
	if len(acknowledged) == 0 || len(lost) > 0 || mostDown > 1 {
		t.Errorf("lost: %v", lost)
	}
	c.decode(&after, "plan", "-f", c.checkout("ci", false), "-o", "json")
	if before.ID == "" || after.ID != before.ID {
		t.Errorf("the ID was %q and is %q", before.ID, after.ID)
	}
	c.becomesHealthy(file)
	for _, command := range []string{"apply", "destroy"} {
		old.says(old.run(command, "-f", earlierFile, "--yes"), 1, "use the newer slipway that wrote it")
	}
	c.becomesHealthy(file)
}
