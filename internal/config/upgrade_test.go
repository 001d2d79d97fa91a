package config

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestChecksStayWithTheOperator(t *testing.T) {
	c, err := Read(filepath.Join(t.TempDir(), "cluster.hcl"), LoadOptions{NoSSH: true, Text: []byte(`
cluster "prod" { kubernetes = "` + kubeversion.Default() + `" }
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
` + checkBlock)})
	if err != nil {
		t.Fatal(err)
	}
	want := Check{Name: "ceph", Run: "ceph health", Dir: filepath.Dir(c.File), Timeout: time.Hour}
	if len(c.Upgrade.Checks) != 1 || c.Upgrade.Checks[0] != want {
		t.Errorf("%+v", c.Upgrade.Checks)
	}
	stored := string(Write(c))
	if strings.Contains(stored, "ceph") {
		t.Errorf("the declaration has the check:\n%s", stored)
	}
	forged := strings.Replace(stored, "upgrade {", "upgrade {\ncheck \"x\" { run = \"reboot\" }", 1)
	if _, err := ReadStored("it", []byte(forged), LoadOptions{}); err == nil {
		t.Error("a stored declaration may have a check")
	}
}

const checkBlock = `upgrade {
  check "ceph" {
    run     = "ceph health"
    timeout = "1h"
  }
}
`
