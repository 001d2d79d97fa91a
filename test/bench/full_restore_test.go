//go:build bench

package bench

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/test/harness"
)

// outage is what a client has seen of the API.
type outage struct {
	longest time.Duration // between two right answers
	wrong   int           // answers that deny the client its rights, or an object that exists
}

func (o outage) cost() cost {
	return cost{took: o.longest, note: fmt.Sprintf("%d wrong answers", o.wrong)}
}

// outageDuring reads one object through the endpoint every 100 ms, on a new connection each time. It ends when do has
// returned and the API answers.
func outageDuring(t *testing.T, config *rest.Config, do func()) (o outage) {
	t.Helper()
	config = rest.CopyConfig(config)
	config.Timeout, config.QPS = time.Second, -1
	transport, err := rest.HTTPClientFor(config)
	harness.NoError(t, err)
	ask := func() int {
		request, _ := http.NewRequest(http.MethodGet, config.Host+"/api/v1/namespaces/"+fillNamespace(1), nil) // the URL is valid
		request.Close = true
		answer, err := transport.Do(request)
		if err != nil {
			return 0
		}
		answer.Body.Close()
		return answer.StatusCode
	}
	var isDone atomic.Bool
	var watching errgroup.Group
	watching.Go(func() error {
		for answered := time.Now(); time.Since(answered) < 10*time.Minute && t.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
			isLast := isDone.Load()
			switch ask() {
			case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
				o.wrong++
			case http.StatusOK:
				if o.longest, answered = max(o.longest, time.Since(answered)), time.Now(); isLast {
					return nil
				}
			}
		}
		return errors.New("the API does not answer again")
	})
	do()
	isDone.Store(true)
	harness.NoError(t, watching.Wait())
	return o
}

// stopPods returns a script that stops static pods by moving their manifests, as Kubernetes documents it. then runs before the wait.
func stopPods(then string, pods ...string) string {
	return fmt.Sprintf(`set -e; mkdir -p /root/aside; cd /etc/kubernetes/manifests; mv %s.yaml /root/aside; running='^(%s) '
%s
while pgrep -f "$running" >/dev/null; do sleep 0.1; done`, strings.Join(pods, ".yaml "), strings.Join(pods, "|"), then)
}

const startPods = "mv /root/aside/*.yaml /etc/kubernetes/manifests"

// onPlanes runs one script after the other, each on all control planes at once.
func onPlanes(t *testing.T, c *harness.Cluster, scripts ...string) {
	t.Helper()
	for _, script := range scripts {
		harness.NoError(t, harness.Each(benchPlanes(), func(machine string) error {
			_, err := c.Script(machine, script)
			return err
		}))
	}
}

// slowLineMegabytes is the largest size that is also restored over a slow line. More only takes longer before the outage.
const slowLineMegabytes = 100

// plainRestart returns the outage if the control planes' programs are killed, as by a restore. It measures that once.
func (f *full) plainRestart(t *testing.T) time.Duration {
	t.Helper()
	if f.restarted == 0 { // the kubelets get two seconds to notice
		kill := stopPods(`pkill -KILL -f "$running"; sleep 2`, layout.APIServer, layout.ControllerManager, layout.Scheduler, "etcd")
		f.restarted = outageDuring(t, f.c.Config(), func() { onPlanes(t, f.c, kill, startPods) }).longest
		f.c.Must("apply") // it waits until all is healthy
	}
	return f.restarted
}

func (f *full) restore(t *testing.T) {
	floor, config := f.plainRestart(t), f.c.Config()
	measure := func(what string) time.Duration {
		var whole cost
		own := outageDuring(t, config, func() { whole = f.run(t, 0, "", "backup", "restore", f.backup, "--yes") })
		f.add(t, "`backup restore`"+what, whole, "", 0)
		f.add(t, "its outage", own.cost(), "a plain restart", floor)
		return own.longest
	}
	f.restored = measure("")
	if f.megabytes > slowLineMegabytes {
		return
	}
	line := []string{"dev", "lab-" + f.c.Name, "root"}
	f.c.OnHost(slices.Concat([]string{"tc", "qdisc", "add"}, line, []string{"tbf", "rate", "10mbit", "burst", "64k", "latency", "100ms"})...)
	measure(" at 10 Mbit/s")
	f.c.OnHost(slices.Concat([]string{"tc", "qdisc", "del"}, line)...)
}

// kubeadm measures the documented restore: stop all, restore each member, start all. The snapshot and the tool are on the
// machines before the stop.
// https://kubernetes.io/docs/tasks/administer-cluster/configure-upgrade-etcd/#restoring-an-etcd-cluster
func (f *full) kubeadm(t *testing.T) {
	if f.restored == 0 || len(benchPlanes()) == 1 {
		t.Skip("Slipway's restore was not measured on several control planes")
	}
	b := prepareBench(t)
	c := harness.NewCluster(t, "bench", benchNet, benchLab()...)
	c.Write(benchFile())
	k := &kubeadmSide{KubeadmBuild: b, c: c, files: f.files}
	parts, err := k.making()
	harness.NoError(t, err)
	k.timed(t, parts)
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(c.Exec("cp-1", "cat", "/etc/kubernetes/admin.conf")))
	harness.NoError(t, err)
	fill(t, c, config, f.megabytes)

	program, err := b.Bundle.Program("etcdutl")
	harness.NoError(t, err)
	var tool bytes.Buffer
	harness.NoError(t, b.Bundle.Extract(program, &tool))
	var members []string
	for _, machine := range benchPlanes() {
		_, err := k.ssh(machine, bytes.NewReader(tool.Bytes()), "cat >/root/etcdutl; chmod +x /root/etcdutl; ln -s etcdutl /root/etcdctl")
		harness.NoError(t, err)
		members = append(members, machine+"=https://"+c.At(machine)+":2380")
	}
	c.Etcdctl("cp-1", "/root/etcdctl snapshot save /root/snapshot.db")
	for _, machine := range benchPlanes()[1:] {
		harness.NoError(t, harness.CopyFile(c.Inside("cp-1", "root/snapshot.db"), c.Inside(machine, "root/snapshot.db")))
	}
	restore := `set -e; all=` + strings.Join(members, ",") + `; own=$(echo $all | tr , '\n' | sed -n "s/^$(hostname)=//p")
mv /var/lib/etcd/member /var/lib/etcd/old
/root/etcdutl snapshot restore /root/snapshot.db --data-dir /var/lib/etcd/new --name $(hostname) --initial-cluster $all \
	--initial-advertise-peer-urls $own --initial-cluster-token restored --bump-revision 1000000000 --mark-compacted
mv /var/lib/etcd/new/member /var/lib/etcd/member`
	syscall.Sync()
	stopClients := stopPods("", layout.APIServer, layout.ControllerManager, layout.Scheduler)
	var stopping time.Duration
	documented := outageDuring(t, config, func() {
		stopping = timed(func() { onPlanes(t, c, stopClients, stopPods("", "etcd")) })
		onPlanes(t, c, restore, startPods)
	})
	own := cost{took: f.restored, note: fmt.Sprintf("kubeadm's cluster took %.1f s to stop, and gave %s", stopping.Seconds(), documented.cost().note)}
	f.add(t, "the outage of `backup restore`", own, "the documented procedure on kubeadm's cluster", documented.longest)
}
