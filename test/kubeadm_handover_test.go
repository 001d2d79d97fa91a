//go:build torture

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/lab/labtest"
)

// leavingCluster goes from Slipway to kubeadm and back.
type leavingCluster struct {
	*cluster
	machines []string
	flannel  string                  // path of its image
	revoked  map[string]*rest.Config // by whom they belong to
}

// TestHandOver follows docs/manual/to-kubeadm.md. kubeadm then does its usual work, and Slipway takes the cluster over again.
func TestHandOver(t *testing.T) {
	t.Setenv("KUBERNETES", previousVersion)
	labtest.Reserve(t, "kubeadm")
	oldPackages, newPackages := packagesOf(t, previousVersion), packagesOf(t, defaultVersion)
	c := &leavingCluster{machines: []string{"cp-1", "cp-2", "cp-3", "w-1"}, flannel: buildImage(t, "flannel", flannelImage)}
	c.cluster = newCluster(t, "handover", "10.63.5", labMachines(append(c.machines, "cp-4", "w-2"))...)

	c.step("a revoked administrator needs a rotation", func(*testing.T) { c.revokeAndRotate() })
	c.step("Slipway makes the cluster", func(*testing.T) { c.grow() })
	old := c.checkout("old", true)
	writes := c.startWriter(200 * time.Millisecond)
	shop := gap(func() error { // through one of two nodes, as behind a balancer
		if ask("http://"+c.at("cp-1")+":30080/") == nil {
			return nil
		}
		return ask("http://" + c.at("w-1") + ":30080/")
	})
	api := gap(func() error { return ask("https://" + c.net + ".100:6443/livez") })

	c.step("it is handed over", func(t *testing.T) {
		t.Log(c.must("export", "kubeadm"))
		c.must("export", "kubeadm", "--hand-over", "--yes")
		c.isRefusedFrom(old)
	})
	c.step("the machines are prepared", func(t *testing.T) {
		for _, m := range c.machines {
			c.follow(m, "Prepare the machines", 0)
		}
		c.installPackages(oldPackages, c.machines...)
		if out := c.shell("cp-1", "kubeadm certs check-expiration | grep -v super-admin"); strings.Contains(out, "MISSING") {
			t.Errorf("kubeadm does not find all of Slipway's certificates:\n%s", out)
		}
		noError(t, c.place("cp-1", "root/by-hand.yaml", c.blocks("Without Slipway")[0]))
		c.exec("cp-1", "kubeadm", "config", "validate", "--config", "/root/by-hand.yaml")
	})
	c.step("the configuration is uploaded", func(*testing.T) { c.follow("cp-1", "Upload the configuration", 0, 1) })
	for i, m := range c.planes() {
		c.step("kubeadm converts "+m, func(t *testing.T) {
			c.follow(m, "Convert the control planes", 0, min(i+1, 2))
			if left := c.follow(m, "Convert the control planes", 3); left != "" {
				t.Errorf("these are still Slipway's: %s", left)
			}
		})
	}
	c.step("flannel is added", func(*testing.T) { c.follow("cp-1", "Add flannel", 0) })
	for _, m := range c.machines {
		c.step("the packages take "+m, func(*testing.T) { c.convert(m) })
	}
	c.step("Slipway's objects are deleted", func(*testing.T) {
		c.follow("cp-1", "Delete Slipway's objects", 0, 1)
		c.isRefusedFrom(old)
		c.works()
		c.runsNothingOfSlipway()
	})
	t.Logf("the longest time without an answer: the Service %s, the API %s", shop(), api())

	noError(t, os.Setenv("KUBERNETES", defaultVersion))
	c.step("kubeadm upgrades it", func(*testing.T) { c.upgradeByKubeadm(newPackages) })
	c.step("kubeadm joins two machines", func(*testing.T) { c.joinByKubeadm(newPackages) })
	c.step("kubeadm renews the certificates", func(*testing.T) { c.renewByKubeadm() })
	c.step("all machines reboot", func(*testing.T) { c.rebootAll() })
	c.step("Slipway takes it over again", func(*testing.T) { c.takeBack() })
	writes.stop()
	writes.check()
}

const flannelImage = "example.com/flannel:test"

func (c *leavingCluster) planes() []string {
	return slices.DeleteFunc(slices.Clone(c.machines), func(m string) bool { return !strings.HasPrefix(m, "cp-") })
}

// blocks returns the fenced blocks of a section of the manual's page.
func (c *leavingCluster) blocks(heading string) (blocks []string) {
	page, err := os.ReadFile(filepath.Join(c.root, "docs", "manual", "to-kubeadm.md"))
	noError(c.t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, found := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, found[1])
	}
	return blocks
}

// follow runs some blocks of a section on a machine, and returns what they print.
func (c *leavingCluster) follow(machine, heading string, numbers ...int) (out string) {
	c.t.Helper()
	for _, n := range numbers {
		out += c.shell(machine, c.blocks(heading)[n])
	}
	return out
}

// shell runs a script in the shell that the page describes. kubeadm does not know the kernel's settings in a lab.
func (c *leavingCluster) shell(machine, script string) string {
	c.t.Helper()
	out, err := c.script(machine, `set -o pipefail; cd /root; VERSION=`+kubernetesVersion()+`
if [ -e /etc/kubernetes/admin.conf ]; then export `+strings.Join(adminEnvironment, " ")+`; fi
kubeadm() {
  case "$1 $3" in
  "upgrade phase") ;;
  upgrade*|join*) set -- "$@" --ignore-preflight-errors=SystemVerification ;;
  esac
  command kubeadm "$@"
}
`+script)
	if err != nil {
		c.t.Fatalf("%s: %s\n%v", machine, script, err)
	}
	return out
}

// revokeAndRotate begins with one control plane, on which a rotation is short.
func (c *leavingCluster) revokeAndRotate() {
	c.write("load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11"))
	c.must("apply")
	c.revoked = map[string]*rest.Config{"the former administrator": c.config()}
	c.must("certs", "revoke", "admin", "--yes")
	c.says(c.run("export", "kubeadm", "--hand-over", "--yes"), exit.Input, "kubernetes-admin", "slipway certs rotate")
	c.must("certs", "rotate", "--yes")
	c.must("certs", "rotate", "--finish", "--wait", "--yes")
	c.revoked["the former administrator"].CAData = c.config().CAData
}

func (c *leavingCluster) grow() {
	body := "load_balancer \"vip\" {}\n" + nodeBlock("w-1", "worker", "21", `labels = { size = "large" }`) +
		"kubelet \"large\" {\n nodes = { size = \"large\" }\n config = { maxPods = 99 }\n}\n"
	for _, m := range c.planes() {
		body += nodeBlock(m, "control-plane", lastOctet(m), "taints = []")
	}
	c.write(body)
	c.must("apply")
	c.revoked["ann"] = loadConfig(c.t, []byte(c.must("kubeconfig", "--user", "ann")))
	c.exec("cp-1", "ctr", "-n", "k8s.io", "images", "export", "/opt/web.tar", c.imageRef("loadbalancer")) // the workload's
	noError(c.t, copyFile(c.inside("cp-1", "opt/web.tar"), c.inside("w-1", "opt/web.tar")))
	c.exec("w-1", "ctr", "-n", "k8s.io", "images", "import", "/opt/web.tar")
	c.useCluster()
	c.kubectl("scale", "deployment/web", "--replicas=6")
	c.startClaim("data", "w-1")
	c.awaitClaim("data", "w-1")
	c.kubectl("delete", "pod", "data") // it has no controller, and would stop the drain
}

// isRefusedFrom checks that commands leave the cluster alone, with the file of an old checkout.
func (c *leavingCluster) isRefusedFrom(file string) {
	for _, command := range []string{"apply --yes", "destroy --yes", "certs renew", "maintain w-1 --reboot always --yes", "stop --yes"} {
		c.says(c.run(append(strings.Fields(command), "-f", file)...), exit.Machine, "handed over to kubeadm")
	}
}

// installPackages does what the package manager and the registries would. It keeps containerd's configuration.
func (c *leavingCluster) installPackages(payload string, machines ...string) {
	etcd := c.imageRef("etcd")
	noError(c.t, each(machines, func(m string) error {
		unpack := exec.Command("tar", "-C", c.inside(m, ""), "--no-same-owner", "--keep-directory-symlink", "-xf", payload)
		if _, err := os.Stat(c.inside(m, "etc/containerd/config.toml")); err == nil {
			unpack.Args = append(unpack.Args, "--exclude=etc/containerd")
		}
		if out, err := unpack.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		if err := copyFile(c.flannel, c.inside(m, "opt/flannel-images.tar")); err != nil {
			return err
		}
		_, err := c.script(m, `sysctl -q -p /etc/sysctl.d/k8s.conf; systemctl daemon-reload; systemctl start containerd
for file in /opt/*images.tar; do ctr -n k8s.io images import --label io.cri-containerd.pinned=pinned $file >/dev/null; rm $file; done
ctr -n k8s.io images tag --force `+etcd+` registry.k8s.io/`+filepath.Base(etcd))
		return err
	}))
	manifest := c.exec("cp-1", "ctr", "-n", "k8s.io", "run", "--rm", flannelImage, "manifest", "cat", "/kube-flannel.yml")
	manifest = regexp.MustCompile(`image: .*`).ReplaceAllString(manifest, "image: "+flannelImage)
	settings := regexp.MustCompile(`net-conf.json: (.*)`).FindStringSubmatch(c.exec("cp-1", "cat", "/etc/kubernetes/kubeadm.yaml"))[1]
	manifest = regexp.MustCompile(`(?s)net-conf.json: \|.*?\n---`).ReplaceAllString(manifest, "net-conf.json: '"+settings+"'\n---")
	noError(c.t, c.place("cp-1", "root/kube-flannel.yml", manifest))
}

// convert follows the page for one machine. Meanwhile the pods of both networks must reach each other.
func (c *leavingCluster) convert(m string) {
	const section = "Convert each machine"
	blocks := c.blocks(section)
	c.shell("cp-1", "NODE="+m+"\n"+blocks[0])
	c.shell(m, blocks[1])
	c.reboot(m)
	c.shell("cp-1", "NODE="+m+"\n"+blocks[2])
	c.podsAnswer()
}

// reboot restarts machines, and waits until their kubelets have reported since.
func (c *leavingCluster) reboot(machines ...string) {
	c.lab("kill", machines...)
	c.lab("start", machines...)
	c.succeedsSoon(5*time.Minute, "the kubelets' reports", `since=`+time.Now().UTC().Format(time.RFC3339)+`
for node in `+strings.Join(machines, " ")+`; do
  [[ $(kubectl -n kube-node-lease get lease $node -o jsonpath={.spec.renewTime}) > $since ]]
done`)
}

// podsAnswer waits until each machine reaches each pod of the workload, and checks that no two pods have one address.
func (c *leavingCluster) podsAnswer() {
	c.succeedsSoon(5*time.Minute, "the workload", "kubectl rollout status deployment/web --timeout=10s")
	eventually(c.t, 3*time.Minute, "the pods' answers", func() error {
		addresses := c.kubectl("get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].status.podIP}")
		return each(c.machines, func(m string) error {
			_, err := c.script(m, "for address in "+addresses+"; do curl -sS --max-time 2 http://$address:8080/; done")
			return err
		})
	})
	addresses := strings.Fields(c.kubectl("get", "pods", "-A", "--field-selector=status.phase=Running", "-o",
		"jsonpath={range .items[?(@.spec.hostNetwork!=true)]}{.status.podIP} {end}"))
	slices.Sort(addresses)
	if len(slices.Compact(slices.Clone(addresses))) != len(addresses) {
		c.t.Errorf("two pods have one address: %q", addresses)
	}
}

// works checks what must hold after each operation.
func (c *leavingCluster) works() {
	c.succeedsSoon(5*time.Minute, "the cluster's pods", `kubectl wait --for=condition=Ready nodes --all --timeout=30s
kubectl wait --for=condition=Ready pods -A --all --field-selector=status.phase!=Succeeded --timeout=30s
kubectl exec deployment/web -- bash -c 'exec 3<>/dev/tcp/web/80'`)
	c.podsAnswer()
	for _, m := range c.planes() {
		word := c.kubectl("--server", "https://"+c.at(m)+":6443", "get", "secret", "precious", "-o", "jsonpath={.data.word}")
		if word != "bWFyemlwYW4=" {
			c.t.Errorf("%s reads the Secret as %q", m, word)
		}
	}
	c.sealsSecrets()
	c.kubectl("delete", "secret", "sealed")
	for name, config := range c.revoked {
		if err := c.checkRefused(config, c.planes()...); err != nil {
			c.t.Errorf("%s: %v", name, err)
		}
	}
	if got := c.kubectl("get", "node", "w-1", "-o", "jsonpath={.status.capacity.pods}"); got != "99" {
		c.t.Errorf("w-1 has room for %s pods, want its own setting of 99", got)
	}
	if c.kubectl("get", "pvc", "data", "-o", "jsonpath={.status.phase}") != "Bound" || !c.claimHasFile("data", "w-1") {
		c.t.Error("the volume is lost")
	}
}

// runsNothingOfSlipway allows only the balancers, and the test's workload, which has their image.
func (c *leavingCluster) runsNothingOfSlipway() {
	for image := range strings.FieldsSeq(c.kubectl("get", "pods", "-A", "-o", "jsonpath={.items[*].spec.containers[*].image}")) {
		if strings.HasPrefix(image, "slipway.local/") && !strings.Contains(image, "loadbalancer") {
			c.t.Errorf("a pod has the image %s", image)
		}
	}
	for _, m := range c.machines {
		if found := c.shell(m, `ls -l /proc/[0-9]*/exe 2>/dev/null | grep -E 'slipway|before-kubeadm' || true`); found != "" {
			c.t.Errorf("%s runs:\n%s", m, found)
		}
	}
}

func (c *leavingCluster) upgradeByKubeadm(packages string) {
	c.installPackages(packages, c.machines...)
	c.shell("cp-1", "kubeadm upgrade plan v$VERSION; kubeadm upgrade apply --yes v$VERSION")
	for _, m := range c.machines[1:] {
		c.shell(m, "kubeadm upgrade node")
	}
	for _, m := range c.machines {
		c.shell(m, "systemctl restart kubelet")
	}
	c.succeedsSoon(time.Minute, "the new kubelets", "test $(kubectl get nodes | grep -c v"+kubernetesVersion()+") = 4")
	c.works()
}

func (c *leavingCluster) joinByKubeadm(packages string) {
	c.installPackages(packages, "cp-4", "w-2")
	join := strings.TrimSpace(c.shell("cp-1", "kubeadm token create --print-join-command"))
	key := strings.TrimSpace(c.shell("cp-1", "kubeadm init phase upload-certs --upload-certs 2>/dev/null | tail -1"))
	c.follow("cp-1", "Afterwards", 0)
	noError(c.t, copyFile(c.inside("cp-1", "root/settings.tar"), c.inside("cp-4", "root/settings.tar")))
	const enable = "systemctl enable -q containerd kubelet; "
	c.shell("w-2", enable+join)
	c.shell("cp-4", enable+"mkdir -p /etc/kubernetes; tar -C /etc/kubernetes -xf settings.tar; "+join+" --control-plane --certificate-key "+key)
	c.machines = append(c.machines, "cp-4", "w-2")
	c.works()
}

// renewByKubeadm checks that each certificate which a static pod or a kubeconfig names is renewed, or is an authority.
func (c *leavingCluster) renewByKubeadm() {
	const list = `cd /etc/kubernetes
for file in $(grep -oh '/etc/kubernetes/.*\.crt$' manifests/{etcd,kube-*}.yaml | grep -v '[/-]ca.crt' | sort -u); do sha256sum $file; done
for file in admin.conf controller-manager.conf scheduler.conf; do echo $(grep client-certificate-data $file | sha256sum) $file; done`
	for _, m := range c.planes() {
		before := c.shell(m, list)
		c.shell(m, "kubeadm certs renew all; kubeadm certs check-expiration")
		for line := range strings.Lines(c.shell(m, list)) {
			if strings.Contains(before, line) {
				c.t.Errorf("%s has not renewed %s", m, line)
			}
		}
	}
}

// rebootAll also gives the old kubelets certificates that are due. They must get new ones by themselves.
func (c *leavingCluster) rebootAll() {
	const current = "/var/lib/kubelet/pki/kubelet-client-current.pem"
	due := []string{"cp-2", "w-1"}
	for _, m := range due {
		pair := loadConfig(c.t, []byte(c.shell("cp-1", "kubeadm kubeconfig user --org system:nodes --validity-period 4m --client-name system:node:"+m+" 2>/dev/null")))
		noError(c.t, c.place(m, "root/due.pem", string(pair.CertData)+string(pair.KeyData)))
		c.shell(m, "mv due.pem /var/lib/kubelet/pki; ln -sf due.pem "+current+"; sync")
	}
	c.reboot(c.machines...)
	c.works()
	for _, m := range due {
		eventually(c.t, 4*time.Minute, "a new certificate on "+m, func() error {
			_, err := c.script(m, "grep -q "+current+" /etc/kubernetes/kubelet.conf; test $(readlink "+current+") != due.pem")
			return err
		})
	}
}

func (c *leavingCluster) takeBack() {
	file := filepath.Join(c.dir, "cluster.hcl")
	c.exportKubeadm(file)
	refusal := c.want(exit.Input, "plan", "--take-over")
	remedy := regexp.MustCompile(`mv \S+ \S+\.old`).FindString(refusal)
	if remedy == "" {
		c.t.Fatalf("the old state directory is not refused:\n%s", refusal)
	}
	noError(c.t, exec.Command("sh", "-c", remedy).Run())
	c.t.Log(c.must("apply", "--take-over", "--yes"))
	c.want(0, "plan")
	c.works()
}
