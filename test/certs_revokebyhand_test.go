//go:build torture

package test

import (
	"strings"
	"testing"

	"k8s.io/client-go/rest"
)

// TestRevocationByHand grants and revokes on either control plane of a cluster that init and join made.
func TestRevocationByHand(t *testing.T) {
	c := newCluster(t, "revhand", "10.58.43", "cp-1=11", "cp-2=12", "w-1=21")
	c.bring("cp-1", "cp-2", "w-1")
	c.by("cp-1", 0, "The control plane is up", "init -f /opt/node.hcl --bundle /opt/slipway.bundle")
	c.asAdmin("cp-1", "create", "clusterrolebinding", "readers", "--clusterrole=view", "--group=readers")
	kubeconfig := func(machine, arguments string) *rest.Config {
		return loadConfig(c.t, []byte(c.exec(machine, "sh", "-c", "/opt/slipway kubeconfig "+arguments+" 2>/dev/null")))
	}
	check := func(what string, err error) {
		c.t.Helper()
		if err != nil {
			c.t.Errorf("%s: %v", what, err)
		}
	}
	join := c.ticket("cp-2", "w-1")
	alice, admin := kubeconfig("cp-1", "--user alice --group readers"), kubeconfig("cp-1", "")

	c.step("a control plane that joins gets the changes that are newer than its keys", func(*testing.T) {
		c.by("cp-1", 0, "cp-1 enforce", "certs revoke admin --yes --no-restart")
		c.by("cp-2", 0, "is a control plane of the cluster", join+keyed)
		check("alice", c.checkAccepted(alice, "cp-1", "cp-2"))
		check("the former administrator", c.checkRefused(admin, "cp-1", "cp-2"))
		check("the new administrator", c.checkAccepted(kubeconfig("cp-2", ""), "cp-1", "cp-2"))
		c.asAdmin("cp-2", "get", "nodes")
	})
	c.part("a revocation reaches the other control plane", func(t *testing.T) {
		if out := c.by("cp-1", 0, "cp-1, cp-2 enforce", "certs revoke alice"); !strings.Contains(out, "Open streams stay on cp-2") {
			t.Errorf("it does not say what is left:\n%s", out)
		}
		check("alice", c.checkRefused(alice, "cp-1", "cp-2"))
		c.by("cp-2", 0, "cp-2 were restarted", "certs revoke --restart-only")
	})
	c.part("a revoked name joins only with consent", func(*testing.T) {
		c.by("cp-2", 0, "system:node:w-1", "certs revoke node/w-1 --no-restart")
		c.by("w-1", 4, "--undo node/w-1", join)
		c.by("cp-1", 0, "Accepted again", "certs revoke --undo node/w-1")
		c.by("w-1", 0, "is a node of the cluster", join)
	})
}
