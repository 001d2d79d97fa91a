//go:build torture

package kubeadm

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
	"github.com/slipway/slipway/test/harness"
)

// TestKubeadmIsTakenOver makes a cluster with kubeadm, uses it, and makes it Slipway's, without losing an object. KUBEADM_MACHINES
// names other machines, such as cp-1,cp-2,cp-3,w-1, which take some minutes more. ETCD_OF=VERSION gives kubeadm the etcd of that bundle.
func TestKubeadmIsTakenOver(t *testing.T) {
	machines := []string{"cp-1", "w-1"}
	if list := os.Getenv("KUBEADM_MACHINES"); list != "" {
		machines = strings.Split(list, ",")
	}
	payload := kubeadmPayload(t)
	var lab []string
	for _, m := range machines {
		lab = append(lab, m+"="+harness.LastOctet(m))
	}
	c := harness.NewCluster(t, "kubeadm", "10.88.0", lab...)
	timed := func(name string, do func()) {
		t.Helper()
		start := time.Now()
		do()
		t.Logf("%s: %.1f s", name, time.Since(start).Seconds())
	}
	timed("install", func() { installKubeadm(c, payload, machines) })
	timed("kubeadm", func() {
		endpoint := balance(c, controlPlanesOf(c, machines)...)
		kubeadmCluster(c, machines, endpoint)
		upstreamFlannel(c, machines, endpoint)
		customizeNodes(c, machines)
	})
	timed("ready", func() {
		c.Kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=120s")
		c.Kubectl("-n", "kube-system", "wait", "--for=condition=Ready", "pod", "--all", "--timeout=120s")
	})
	timed("use", func() { useCluster(c) })
	file := filepath.Join(c.Dir, "cluster.hcl")
	timed("export", func() { exportKubeadm(c, file) })
	if len(controlPlanesOf(c, machines)) == 1 {
		exportsOnControlPlane(c)
	}
	if to := os.Getenv("TAKE_OVER_TO"); to != "" { // a later patch release than that of KUBERNETES
		c.ReplaceIn(file, harness.KubernetesVersion()+"-amd64", to+"-amd64")
		c.ReplaceIn(file, `"`+harness.KubernetesVersion()+`"`, `"`+to+`"`)
		if err := os.Setenv("KUBERNETES", to); err != nil {
			t.Fatal(err)
		}
	}
	timed("doctor", c.DoctorFindsNothing)
	before := everyObject(c, adminClient(c))
	timed("refused without being asked for", func() {
		if out := c.Want(4, "plan", "-f", file); !strings.Contains(out, "--take-over") {
			t.Errorf("the refusal does not tell how:\n%s", out)
		}
	})
	timed("losses are accepted by name", func() { acceptLosses(c, file) })
	timed("plan", func() {
		out := c.Want(2, "plan", "-f", file, "--take-over", "--full")
		for _, want := range []string{"/etc/kubernetes/manifests/etcd.yaml", "10-kubeadm.conf", "DaemonSet kube-flannel/kube-flannel-ds", "ConfigMap kube-system/kubeadm-config", "/var/lib/slipway-removed/kubeadm-"} {
			if !strings.Contains(out, want) {
				t.Errorf("the plan does not speak of %s:\n%s", want, out)
			}
		}
		if now := everyObject(c, adminClient(c)); len(now) < len(before)-5 {
			t.Errorf("planning has changed something: %d objects, there were %d", len(now), len(before))
		}
	})
	var life *life
	timed("pods that are seconds old", func() { // a kubelet that starts takes their readiness back for a moment
		maps.DeleteFunc(before, func(id string, _ object) bool { return strings.HasPrefix(id, "Pod default/web-") })
		c.Kubectl("delete", "pod", "-l", "app=web", "--grace-period=1")
		c.Kubectl("wait", "--for=condition=Available", "deployment/web", "--timeout=60s")
		life = watch(c, machines)
	})
	timed("apply, killed on the first control plane", func() { c.KilledAt(`kube-apiserver\.yaml`, "apply", "-f", file, "--take-over") })
	timed("apply", func() { t.Log(c.Want(0, "apply", "-f", file)) }) // begun, it needs no more asking
	timed("plan again", func() { c.Want(0, "plan", "-f", file) })
	c.BecomesReady(machines...)
	for _, m := range controlPlanesOf(c, machines) {
		c.WantInDatabase(m, "marzipan", false)
	}
	life.asBefore()
	sameObjects(c, before, everyObject(c, adminClient(c)))
	timed("the settings are kept", func() { settingsAreKept(c) })
	timed("goes on", func() { goesOn(c, machines) })
	timed("kubeadm's keys are replaced", func() { rotatesKubeadmKeys(c, file, machines) })
	timed("destroy", func() { takenDown(c, file, machines) })
}

// TestTakeoverSurvivesLosses loses etcd's quorum in a takeover that has not changed any control plane yet.
func TestTakeoverSurvivesLosses(t *testing.T) {
	for _, way := range []string{"recover", "restore"} {
		t.Run(way, func(t *testing.T) {
			machines := []string{"cp-1", "cp-2", "cp-3", "w-1"}
			c := harness.NewCluster(t, "kubeadm", "10.88.0", harness.LabMachines(machines)...)
			installKubeadm(c, kubeadmPayload(t), machines)
			endpoint := balance(c, controlPlanesOf(c, machines)...)
			kubeadmCluster(c, machines, endpoint)
			upstreamFlannel(c, machines, endpoint)
			customizeNodes(c, machines)
			c.Kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=120s")
			useCluster(c)
			file := filepath.Join(c.Dir, "cluster.hcl")
			exportKubeadm(c, file)
			acceptLosses(c, file)
			c.KilledAt(`config\.toml`, "apply", "--take-over")

			c.Remove("cp-3")
			c.Damage("cp-2", true, "zero /var/lib/etcd/member/snap/db 8192")
			text, err := os.ReadFile(file)
			harness.NoError(t, err)
			c.ReplaceIn(file, regexp.MustCompile(`(?ms)^node "cp-3" \{.*?^\}\n`).FindString(string(text)), "")
			if way == "recover" {
				c.Says(c.Run("apply", "--yes", "--gone", "cp-3"), exit.Quorum, "slipway etcd recover --gone cp-3")
				c.Must("etcd", "recover", "--gone", "cp-3", "--yes")
			} else {
				snapshots, err := filepath.Glob(filepath.Join(c.Dir, ".slipway", "*", "snapshots", "*.slipway"))
				if err != nil || len(snapshots) != 1 {
					t.Fatalf("the takeover has left the snapshots %q (%v), want one", snapshots, err)
				}
				c.Must("backup", "restore", snapshots[0], "--gone", "cp-3", "--yes")
			}
			c.Must("apply", "--yes", "--gone", "cp-3")
			c.Want(0, "plan")
			machines = []string{"cp-1", "cp-2", "w-1"}
			c.BecomesReady(machines...)
			goesOn(c, machines)
		})
	}
}

// rotatesKubeadmKeys replaces all keys, and checks that nothing in the cluster still offers kubeadm's CA.
func rotatesKubeadmKeys(c *harness.Cluster, file string, machines []string) {
	c.T.Helper()
	oldCA := c.Exec("cp-1", "base64", "-w0", "/etc/kubernetes/pki/ca.crt")
	c.T.Log(c.Must("certs", "rotate", "--yes", "-f", file))
	c.T.Log(c.Must("certs", "rotate", "--finish", "--wait", "--yes", "-f", file))
	c.Want(0, "plan", "-f", file)
	c.BecomesReady(machines...)
	if got := c.Kubectl("get", "secret", "precious", "-o", "jsonpath={.data.word}"); got != "bWFyemlwYW4=" {
		c.T.Errorf("the Secret from before is %q", got)
	}
	if strings.Contains(c.Kubectl("get", "configmaps", "--all-namespaces", "-o", "json"), oldCA) {
		c.T.Error("a ConfigMap has a kubeconfig with the retired CA")
	}
}

// goesOn uses the cluster as Slipway's: pods come and get addresses of their own, Secrets are sealed, old ones are read.
func goesOn(c *harness.Cluster, machines []string) {
	t := c.T
	t.Helper()
	c.Kubectl("scale", "deployment/web", "--replicas=6")
	c.Kubectl("rollout", "status", "deployment/web", "--timeout=120s")
	addresses := strings.Fields(c.Kubectl("get", "pods", "-A", "-o", "jsonpath={range .items[?(@.spec.hostNetwork!=true)]}{.status.podIP} {end}"))
	slices.Sort(addresses)
	if len(slices.Compact(slices.Clone(addresses))) != len(addresses) {
		t.Errorf("two pods have one address: %q", addresses)
	}
	if got := c.Kubectl("get", "secret", "precious", "-o", "jsonpath={.data.word}"); got != "bWFyemlwYW4=" {
		t.Errorf("the Secret of before is %q", got)
	}
	c.SealsSecrets()
	for _, m := range machines {
		if got := strings.Fields(c.Exec(m, "sh", "-c", "cd /etc/cni/net.d; ls *.conflist")); !slices.Equal(got, []string{"10-slipway.conflist"}) {
			t.Errorf("%s has the networks %q", m, got)
		}
		c.Kubectl("get", "--raw", "/api/v1/nodes/"+m+"/proxy/healthz") // the kubelet's serving certificate is checked
	}
}

// takenDown destroys the cluster: nothing of it or of Slipway is left, what packages brought is there, and what kubeadm
// had written is kept aside.
func takenDown(c *harness.Cluster, file string, machines []string) {
	t := c.T
	t.Helper()
	if out := c.Want(0, "destroy", "-f", file, "--yes", "--purge"); !strings.Contains(out, "/var/lib/slipway-removed/kubeadm-") {
		t.Errorf("destroy does not tell where kubeadm's files are:\n%s", out)
	}
	for _, m := range machines {
		const script = `ls -d /var/lib/slipway /etc/kubernetes/* /var/lib/kubelet/* /var/lib/etcd/* /etc/systemd/system/kubelet* /etc/systemd/system/containerd* 2>/dev/null
ps -eo comm= | grep -E 'kube|etcd|haproxy|keepalived|coredns|slipway-network|pause'; ip -o link | grep -o 'cni0\|flannel.1'
test -s /var/lib/slipway-removed/kubeadm-*/etc/kubernetes/kubelet.conf || echo nothing is kept
systemctl show -p FragmentPath --value containerd kubelet; systemctl is-active containerd kubelet; true`
		const want = "/lib/systemd/system/containerd.service\n\n/lib/systemd/system/kubelet.service\nactive\ninactive\n"
		if got := c.Exec(m, "bash", "-c", script); strings.ReplaceAll(got, "/usr/lib/", "/lib/") != want {
			t.Errorf("left on %s:\n%s", m, got)
		}
	}
}
