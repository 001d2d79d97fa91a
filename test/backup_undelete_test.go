//go:build torture

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestUndeleteAfterUpgrade uses an archive of the version before.
func TestUndeleteAfterUpgrade(t *testing.T) {
	c := newCluster(t, "older", "10.95.0", "cp-1=11", "w-1=21")
	key := filepath.Join(c.labDir(), "id_ed25519")
	recipient, err := os.ReadFile(key + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	apply := func(version string) {
		t.Setenv("KUBERNETES", version)
		c.must("apply", "-f", c.writeSingle(nodeBlock("cp-1", "control-plane", "11")+nodeBlock("w-1", "worker", "21")))
	}
	apply(previousVersion)
	c.kubectl("create", "namespace", "shop")
	c.putFile("cp-1", "shop.yaml", c.webShop(1))
	c.kubectl("apply", "--server-side", "-n", "shop", "-f", "/opt/shop.yaml")
	c.inShop("create", "job", "long", "--image", c.imageRef("pause"))
	c.must("backup", "create", "--recipients", strings.TrimSpace(string(recipient)), "old.slipway")
	c.kubectl("delete", "namespace", "shop")
	apply(defaultVersion)
	c.must("backup", "create", "--recipients", strings.TrimSpace(string(recipient)), "new.slipway")

	c.says(c.run("backup", "undelete", "-n", "shop", "--from", "new.slipway"), 3, "the backup has no namespace shop", "use another backup")
	c.says(c.run("backup", "undelete", "-n", "shop", "--from", "old.slipway", "--yes"), 0, "runs again", "6 objects brought back")
	c.putFile("cp-1", "shop.yaml", c.webShop(2))
	c.kubectl("apply", "--server-side", "-n", "shop", "-f", "/opt/shop.yaml") // its fields are still kubectl's
	c.inShop("rollout", "status", "deployment/web", "--timeout=2m")

	alone := func(version string, more ...string) result {
		return c.run(append([]string{"backup", "diff", "old.slipway", "new.slipway", "-f", "none.hcl", "--identity", key, "--bundle", bundlePath(c.root, version)}, more...)...)
	}
	c.says(alone(defaultVersion), 3, "nothing proves who made old.slipway")
	c.says(alone(defaultVersion, "--ca-hash", "sha256:"+strings.Repeat("0", 64), "--accept=unproven-backup"), 3, "of another cluster, or forged")
	c.says(alone(defaultVersion, "--accept=unproven-backup"), 2, "deleted Deployment shop/web")
	c.says(alone(previousVersion, "--accept=unproven-backup"), 3, "is for Kubernetes "+previousVersion+", and the backup of "+defaultVersion)
}
