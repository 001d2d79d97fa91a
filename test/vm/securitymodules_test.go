//go:build vm

package vm

import (
	"strings"
	"testing"
	"time"
)

// TestSELinux makes, uses and destroys a cluster of one VM, on which SELinux is enforcing with Debian's policy.
func TestSELinux(t *testing.T) {
	v := startSingleVM(t, "selinux")
	v.ssh("getenforce | grep Enforcing")
	defer v.watchDenials()()
	v.Step("apply", func(*testing.T) { v.Must("apply", "--timeout", "15m") })
	v.Part("a confined pod uses a volume", func(*testing.T) {
		v.useVolume(":container_t:s0:c")
		v.ssh("ps -o label= -C kubelet,containerd | grep -c :dockerd_t: | grep -x 2")
	})
	v.Part("a wrong label is shown and corrected", func(*testing.T) {
		v.ssh("chcon -t tmp_t /usr/local/bin/runc")
		v.Says(v.Run("plan"), 2, `/usr/local/bin/runc has the SELinux type "tmp_t", want "bin_t"`, "Nothing restarts")
		v.Must("apply")
		const paths = "/usr/local/bin /opt/cni /etc/kubernetes /etc/containerd /etc/systemd /etc/fstab /var/lib/kubelet/config.yaml"
		if out := v.ssh("restorecon -R -n -v " + paths); out != "" {
			v.T.Errorf("restorecon would change labels:\n%s", out)
		}
	})
	v.Part("destroy removes the policy module", func(*testing.T) {
		const module = "/var/lib/selinux/default/active/modules/400/slipway"
		v.ssh("test -e " + module)
		v.Must("destroy", "--yes", "--purge")
		v.ssh("test ! -e " + module)
	})
}

// TestAppArmor does the same with AppArmor, and restarts NetworkManager under the running node.
func TestAppArmor(t *testing.T) {
	v := startSingleVM(t, "apparmor")
	v.ssh("aa-enabled")
	defer v.watchDenials()()
	v.Step("apply", func(*testing.T) { v.Must("apply", "--timeout", "15m") })
	v.Part("NetworkManager leaves the cluster's network alone", func(*testing.T) {
		const network = "ip -4 -brief address | sort; ip route; ip -brief link show master cni0 | sort"
		before := v.ssh(network)
		if !strings.Contains(before, "10.0.2.100") {
			v.T.Fatalf("the machine does not hold the endpoint:\n%s", before)
		}
		v.ssh("systemctl restart NetworkManager; nm-online --wait-for-startup --quiet; sleep 10")
		if after := v.ssh(network); after != before {
			v.T.Errorf("before the restart:\n%s\nafter it:\n%s", before, after)
		}
		if devices := v.ssh("nmcli -t -f DEVICE,STATE device | grep -E '^(cni|flannel|veth)'"); strings.Count(devices, ":unmanaged") != strings.Count(devices, ":") {
			v.T.Errorf("NetworkManager manages some of the cluster's devices:\n%s", devices)
		}
	})
	v.Part("a confined pod uses a volume", func(*testing.T) { v.useVolume("cri-containerd.apparmor.d (enforce)") })
	v.Part("destroy", func(*testing.T) { v.Must("destroy", "--yes", "--purge") })
}

// watchDenials returns a function that fails the test if the audit log has new denials.
func (v *singleVM) watchDenials() (check func()) {
	lines := v.ssh("systemctl is-active --quiet auditd; wc -l </var/log/audit/audit.log")
	return func() {
		const pattern = `avc: +denied|SELINUX_ERR|apparmor="DENIED"`
		// A log that was rotated could hide a denial.
		if out := v.ssh("test ! -e /var/log/audit/audit.log.1; awk 'NR > " + lines + " && /" + pattern + "/' /var/log/audit/audit.log | head -100"); out != "" {
			v.T.Errorf("the audit log has denials:\n%s", out)
		}
	}
}

// volumePod changes the owner of a file, as common images do, and resolves a name. The shell fills in $image.
const volumePod = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: writer}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  tolerations: [{operator: Exists}]
  terminationGracePeriodSeconds: 1
  volumes: [{name: data, persistentVolumeClaim: {claimName: writer}}]
  containers:
  - name: writer
    image: $image
    imagePullPolicy: Never
    command:
    - bash
    - -ec
    - |
      : </dev/tcp/kubernetes.default.svc/443
      cat /proc/self/attr/current >/data/new
      chown 1234 /data/new
      mv /data/new /data/context
      sleep infinity
    volumeMounts: [{name: data, mountPath: /data}]
`

// useVolume lets a pod write its security context into a volume, expects confinement in it, and deletes the volume.
func (v *singleVM) useVolume(confinement string) {
	v.ssh("kubectl wait --for=condition=Ready node/cp-1; image=$(ctr -n k8s.io images ls -q | grep slipway.local/loadbalancer:)\n" +
		"kubectl apply -f - <<END" + volumePod + "END")
	if context := v.await(5*time.Minute, "cat /var/lib/volumes/*_writer/context"); !strings.Contains(context, confinement) {
		v.T.Errorf("the pod runs as %q, want %q", context, confinement)
	}
	v.ssh("kubectl delete --wait=false pod/writer pvc/writer")
	v.await(5*time.Minute, "kubectl get pods -n slipway-volumes | grep 'local-path-watcher.*Running'")
	v.ssh("kubectl annotate pv --all slipway.dev/erase=now")
	v.await(5*time.Minute, "! ls -d /var/lib/volumes/*_writer")
}
