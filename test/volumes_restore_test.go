//go:build torture

package test

import (
	"strings"
	"testing"
)

func TestRestoreKeepsYoungVolumes(t *testing.T) {
	c := newCluster(t, "young", "10.95.9", "cp-1=11")
	c.bring("cp-1")
	c.by("cp-1", 0, "The control plane is up", "init -f node.hcl --bundle slipway.bundle")
	_, recipient := c.key("identity")
	c.by("cp-1", 0, ".slipway", "backup create --recipients "+recipient+" /opt/a.slipway")
	c.kubectl("create", "namespace", "shop")
	c.kubectl("config", "set-context", "--current", "--namespace=shop")
	c.startClaim("a", "cp-1")
	c.awaitClaim("a", "cp-1")
	volume := c.kubectl("get", "pvc/a", "-o", "jsonpath={.spec.volumeName}")
	c.exec("cp-1", "sh", "-c", "cd /var/lib/volumes/$0_*; echo $0 >mine", volume)

	t.Log(c.by("cp-1", 0, "backup undelete -n shop", "backup restore /opt/a.slipway --bundle /opt/slipway.bundle --yes"))
	c.kubectl("config", "set-context", "--current", "--namespace=shop") // the restore has written the kubeconfig anew
	c.kubectl("wait", "--for=jsonpath={.status.phase}=Released", "pv/"+volume, "--timeout=1m")
	t.Log(c.by("cp-1", 0, "brought back, 0 refused", "backup undelete -n shop --yes"))
	c.kubectl("wait", "--for=jsonpath={.status.phase}=Bound", "pvc/a", "--timeout=1m")
	c.kubectl("run", "reader", "--image=slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "--override-type=strategic", `--overrides={"spec": {
		"tolerations": [{"operator": "Exists"}], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "a"}}],
		"securityContext": {"runAsUser": 1234},
		"containers": [{"name": "reader", "command": ["sleep", "infinity"], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}}`)
	c.kubectl("wait", "--for=condition=Ready", "pod/reader", "--timeout=2m")
	if got := c.kubectl("exec", "reader", "--", "bash", "-c", "echo $(</data/mine)"); strings.TrimSpace(got) != volume {
		t.Errorf("the pod finds %q, want %q", got, volume)
	}
}
