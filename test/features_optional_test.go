//go:build torture

package test

import (
	"strings"
)

// optionalPartsCome adds blocks that most clusters do without, all at once. The one in names is companyServer's.
func (c *cluster) optionalPartsCome(file, names string) {
	t := c.t
	c.write(oneControlPlane() + names + c.installRuntimes() + "\nmetrics {}\n")
	said := c.want(2, "plan", "-f", file, "--full")
	for _, want := range []string{"corp.test:53", "RuntimeClass marked", "DaemonSet kube-system/control-plane-metrics"} {
		if !strings.Contains(said, want) {
			t.Errorf("the plan does not speak of %s:\n%s", want, said)
		}
	}
	elsewhere := c.exec("w-2", "systemctl", "show", "-p", "ActiveEnterTimestamp", "containerd")
	pods := c.manifests("cp-1")
	c.must("apply", "-f", file)
	c.want(0, "plan", "-f", file)
	if now := c.exec("w-2", "systemctl", "show", "-p", "ActiveEnterTimestamp", "containerd"); now != elsewhere {
		t.Error("containerd was restarted on a node that does not have the runtimes")
	}
	if now := c.manifests("cp-1"); now != pods {
		t.Errorf("static pods have changed:\n%s", diff(pods, now))
	}
}

// optionalPartsGo takes them out again, with all that they brought.
func (c *cluster) optionalPartsGo(file string) {
	t := c.t
	c.write(oneControlPlane())
	c.must("apply", "-f", file)
	c.want(0, "plan", "-f", file)
	if left := c.kubectl("get", "runtimeclass,clusterrole,clusterrolebinding,serviceaccount,daemonset", "-A", "-o", "name"); strings.Contains(left, "runtimeclass") || strings.Contains(left, "control-plane-metrics") {
		t.Errorf("left in the API:\n%s", left)
	}
	if left := c.exec("cp-1", "sh", "-c", "ls -d /etc/kubernetes/pki/control-plane-metrics || true"); strings.TrimSpace(left) != "" {
		t.Errorf("left on cp-1: %s", left)
	}
	c.exec("w-1", "rm", "-f", markedProgram, runtimeMark, "/usr/local/bin/"+otherShim)
}
