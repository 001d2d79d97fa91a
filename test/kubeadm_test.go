//go:build torture

package test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// TestKubeadmIsTakenOver makes a cluster with kubeadm, uses it, and makes it Slipway's, without losing an object. KUBEADM_MACHINES
// names other machines, such as cp-1,cp-2,cp-3,w-1, which take some minutes more.
func TestKubeadmIsTakenOver(t *testing.T) {
	machines := []string{"cp-1", "w-1"}
	if list := os.Getenv("KUBEADM_MACHINES"); list != "" {
		machines = strings.Split(list, ",")
	}
	payload := kubeadmPayload(t)
	var lab []string
	for _, m := range machines {
		lab = append(lab, m+"="+lastOctet(m))
	}
	c := newCluster(t, "kubeadm", "10.88.0", lab...)
	timed := func(name string, do func()) {
		t.Helper()
		start := time.Now()
		do()
		t.Logf("%s: %.1f s", name, time.Since(start).Seconds())
	}
	timed("install", func() { c.installKubeadm(payload, machines) })
	timed("kubeadm", func() {
		endpoint := c.balance(controlPlanesOf(c, machines)...)
		c.kubeadmCluster(machines, endpoint)
		c.upstreamFlannel(machines, endpoint)
		c.customizeNodes(machines)
	})
	timed("ready", func() {
		c.kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=120s")
		c.kubectl("-n", "kube-system", "wait", "--for=condition=Ready", "pod", "--all", "--timeout=120s")
	})
	timed("use", c.useCluster)
	file := filepath.Join(c.dir, "cluster.hcl")
	timed("export", func() { c.exportKubeadm(file) })
	if len(controlPlanesOf(c, machines)) == 1 {
		c.exportsOnControlPlane()
	}
	if to := os.Getenv("TAKE_OVER_TO"); to != "" { // a later patch release than that of KUBERNETES
		c.replaceIn(file, kubernetesVersion()+"-amd64", to+"-amd64")
		c.replaceIn(file, `"`+kubernetesVersion()+`"`, `"`+to+`"`)
		if err := os.Setenv("KUBERNETES", to); err != nil {
			t.Fatal(err)
		}
	}
	timed("doctor", c.doctorFindsNothing)
	before := c.everyObject(c.adminClient())
	timed("refused without being asked for", func() {
		if out := c.want(4, "plan", "-f", file); !strings.Contains(out, "--take-over") {
			t.Errorf("the refusal does not tell how:\n%s", out)
		}
	})
	timed("losses are accepted by name", func() { c.acceptLosses(file) })
	timed("a newer etcd converts its data", func() { c.convertEtcd(file) })
	timed("plan", func() {
		out := c.want(2, "plan", "-f", file, "--take-over")
		for _, want := range []string{"/etc/kubernetes/manifests/etcd.yaml", "10-kubeadm.conf", "DaemonSet kube-flannel/kube-flannel-ds", "ConfigMap kube-system/kubeadm-config", "/var/lib/slipway-removed/kubeadm-"} {
			if !strings.Contains(out, want) {
				t.Errorf("the plan does not speak of %s:\n%s", want, out)
			}
		}
		if now := c.everyObject(c.adminClient()); len(now) < len(before)-5 {
			t.Errorf("planning has changed something: %d objects, there were %d", len(now), len(before))
		}
	})
	var life *life
	timed("pods that are seconds old", func() { // a kubelet that starts takes their readiness back for a moment
		maps.DeleteFunc(before, func(id string, _ object) bool { return strings.HasPrefix(id, "Pod default/web-") })
		c.kubectl("delete", "pod", "-l", "app=web", "--grace-period=1")
		c.kubectl("wait", "--for=condition=Available", "deployment/web", "--timeout=60s")
		life = c.watch(machines)
	})
	timed("apply, killed on the first control plane", func() { c.killedAt(`kube-apiserver\.yaml`, "apply", "-f", file, "--take-over") })
	timed("apply", func() { t.Log(c.want(0, "apply", "-f", file)) }) // begun, it needs no more asking
	timed("plan again", func() { c.want(0, "plan", "-f", file) })
	c.becomesReady(machines...)
	for _, m := range controlPlanesOf(c, machines) {
		c.wantInDatabase(m, "marzipan", false)
	}
	life.asBefore()
	c.sameObjects(before, c.everyObject(c.adminClient()))
	timed("the settings are kept", c.settingsAreKept)
	timed("goes on", func() { c.goesOn(machines) })
	timed("kubeadm's keys are replaced", func() { c.rotatesKubeadmKeys(file, machines) })
	timed("destroy", func() { c.takenDown(file, machines) })
}

// TestTakeoverSurvivesLosses loses etcd's quorum in a takeover that has not changed any control plane yet.
func TestTakeoverSurvivesLosses(t *testing.T) {
	for _, way := range []string{"recover", "restore"} {
		t.Run(way, func(t *testing.T) {
			machines := []string{"cp-1", "cp-2", "cp-3", "w-1"}
			c := newCluster(t, "kubeadm", "10.88.0", labMachines(machines)...)
			c.installKubeadm(kubeadmPayload(t), machines)
			endpoint := c.balance(controlPlanesOf(c, machines)...)
			c.kubeadmCluster(machines, endpoint)
			c.upstreamFlannel(machines, endpoint)
			c.customizeNodes(machines)
			c.kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=120s")
			c.useCluster()
			file := filepath.Join(c.dir, "cluster.hcl")
			c.exportKubeadm(file)
			c.acceptLosses(file)
			c.convertEtcd(file)
			c.killedAt(`config\.toml`, "apply", "--take-over")

			c.remove("cp-3")
			c.damage("cp-2", true, "zero /var/lib/etcd/member/snap/db 8192")
			text, err := os.ReadFile(file)
			noError(t, err)
			c.replaceIn(file, regexp.MustCompile(`(?ms)^node "cp-3" \{.*?^\}\n`).FindString(string(text)), "")
			if way == "recover" {
				c.says(c.run("apply", "--yes", "--gone", "cp-3"), exit.Quorum, "slipway etcd recover --gone cp-3")
				c.must("etcd", "recover", "--gone", "cp-3", "--yes")
			} else {
				snapshots, err := filepath.Glob(filepath.Join(c.dir, ".slipway", "*", "snapshots", "*.slipway"))
				if err != nil || len(snapshots) != 1 {
					t.Fatalf("the takeover has left the snapshots %q (%v), want one", snapshots, err)
				}
				c.must("backup", "restore", snapshots[0], "--gone", "cp-3", "--yes")
			}
			c.must("apply", "--yes", "--gone", "cp-3")
			c.want(0, "plan")
			machines = []string{"cp-1", "cp-2", "w-1"}
			c.becomesReady(machines...)
			c.goesOn(machines)
		})
	}
}

// rotatesKubeadmKeys replaces all keys, and checks that nothing in the cluster still offers kubeadm's CA.
func (c *cluster) rotatesKubeadmKeys(file string, machines []string) {
	c.t.Helper()
	oldCA := c.exec("cp-1", "base64", "-w0", "/etc/kubernetes/pki/ca.crt")
	c.t.Log(c.must("certs", "rotate", "--yes", "-f", file))
	c.t.Log(c.must("certs", "rotate", "--finish", "--wait", "--yes", "-f", file))
	c.want(0, "plan", "-f", file)
	c.becomesReady(machines...)
	if got := c.kubectl("get", "secret", "precious", "-o", "jsonpath={.data.word}"); got != "bWFyemlwYW4=" {
		c.t.Errorf("the Secret from before is %q", got)
	}
	if strings.Contains(c.kubectl("get", "configmaps", "--all-namespaces", "-o", "json"), oldCA) {
		c.t.Error("a ConfigMap has a kubeconfig with the retired CA")
	}
}

// goesOn uses the cluster as Slipway's: pods come and get addresses of their own, Secrets are sealed, old ones are read.
func (c *cluster) goesOn(machines []string) {
	t := c.t
	t.Helper()
	c.kubectl("scale", "deployment/web", "--replicas=6")
	c.kubectl("rollout", "status", "deployment/web", "--timeout=120s")
	addresses := strings.Fields(c.kubectl("get", "pods", "-A", "-o", "jsonpath={range .items[?(@.spec.hostNetwork!=true)]}{.status.podIP} {end}"))
	slices.Sort(addresses)
	if len(slices.Compact(slices.Clone(addresses))) != len(addresses) {
		t.Errorf("two pods have one address: %q", addresses)
	}
	if got := c.kubectl("get", "secret", "precious", "-o", "jsonpath={.data.word}"); got != "bWFyemlwYW4=" {
		t.Errorf("the Secret of before is %q", got)
	}
	c.sealsSecrets()
	for _, m := range machines {
		if got := strings.Fields(c.exec(m, "sh", "-c", "cd /etc/cni/net.d; ls *.conflist")); !slices.Equal(got, []string{"10-slipway.conflist"}) {
			t.Errorf("%s has the networks %q", m, got)
		}
		c.kubectl("get", "--raw", "/api/v1/nodes/"+m+"/proxy/healthz") // the kubelet's serving certificate is checked
	}
}

// takenDown destroys the cluster: nothing of it or of Slipway is left, what packages brought is there, and what kubeadm
// had written is kept aside.
func (c *cluster) takenDown(file string, machines []string) {
	t := c.t
	t.Helper()
	if out := c.want(0, "destroy", "-f", file, "--yes", "--purge"); !strings.Contains(out, "/var/lib/slipway-removed/kubeadm-") {
		t.Errorf("destroy does not tell where kubeadm's files are:\n%s", out)
	}
	for _, m := range machines {
		const script = `ls -d /var/lib/slipway /etc/kubernetes/* /var/lib/kubelet/* /var/lib/etcd/* /etc/systemd/system/kubelet* /etc/systemd/system/containerd* 2>/dev/null
ps -eo comm= | grep -E 'kube|etcd|haproxy|keepalived|coredns|slipway-network|pause'; ip -o link | grep -o 'cni0\|flannel.1'
test -s /var/lib/slipway-removed/kubeadm-*/etc/kubernetes/kubelet.conf || echo nothing is kept
systemctl show -p FragmentPath --value containerd kubelet; systemctl is-active containerd kubelet; true`
		const want = "/lib/systemd/system/containerd.service\n\n/lib/systemd/system/kubelet.service\nactive\ninactive\n"
		if got := c.exec(m, "bash", "-c", script); strings.ReplaceAll(got, "/usr/lib/", "/lib/") != want {
			t.Errorf("left on %s:\n%s", m, got)
		}
	}
}
