//go:build torture

package test

import "testing"

// TestExpiredJoinedWorker follows the remedy for a worker that joined by hand and whose certificates have expired.
func TestExpiredJoinedWorker(t *testing.T) {
	c := newCluster(t, "rejoin", "10.153.0", "cp-1=11", "w-2=22")
	c.writeSingle("pki { lifetime = \"20m\" }\n" + nodeBlock("cp-1", "control-plane", "11"))
	before := c.inventory("cp-1")
	c.must("apply")
	const m = "w-2"
	c.bring(m)
	printed := c.parseJoin(c.must("token", "create", "--print-join-command"))
	c.put(printed.token, 0o600, m)
	join := printed.withoutHash() + printed.hash
	c.by(m, 0, "is a node of the cluster", join)
	c.awaitFreshCertificates(m)
	c.want(0, "plan")

	c.expire(m)
	c.exec(m, "systemctl", "restart", "kubelet")
	c.by(m, 3, "kubectl delete node "+m, "certs renew")
	c.kubectl("delete", "node", m)
	c.by(m, 0, "is a node of the cluster", join)
	c.awaitFreshCertificates(m)
	c.kubectl("get", "--raw", "/api/v1/nodes/"+m+"/proxy/healthz")

	c.must("destroy", "--yes", "--purge")
	if left := diff(before, c.inventory("cp-1")); left != "" {
		t.Errorf("destroy has left something on the control plane:\n%s", left)
	}
}
