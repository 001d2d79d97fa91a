package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestExamplesWithInventories(t *testing.T) {
	for files, want := range map[string]struct {
		nodes   int
		backups bool
	}{
		"site/site.hcl site/production.hcl": {40, true},
		"site/staging.hcl site/site.hcl":    {6, false},
		"terraform/cluster.hcl":             {5, true},
		"ansible/cluster.hcl":               {5, true},
	} {
		var paths []string
		for file := range strings.FieldsSeq(files) {
			paths = append(paths, filepath.Join("../../examples", file))
		}
		c, err := Read(paths[0], LoadOptions{More: paths[1:], NoSSH: true})
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Nodes) != want.nodes || len(c.ControlPlanes()) != 3 || (c.Backup != nil) != want.backups {
			t.Errorf("%s: got %d nodes, %d control planes and the backup %v, want %+v", files, len(c.Nodes), len(c.ControlPlanes()), c.Backup, want)
		}
	}
}

// TestSeveralFiles has the files in two folders. Each path begins at the folder of the file that has it.
func TestSeveralFiles(t *testing.T) {
	dir := t.TempDir()
	shared, own := filepath.Join(dir, "shared/site.hcl"), filepath.Join(dir, "prod/cluster.hcl")
	write(t, shared, []byte(`locals { last = trimspace(file("last")) }
ssh { known_hosts = "known_hosts" }
node "cp-1" {
  role    = "control-plane"
  address = "${local.network}.${local.last}"
}
`), 0o644)
	write(t, filepath.Join(dir, "shared/last"), []byte("11\n"), 0o644)
	write(t, filepath.Join(dir, "prod/network"), []byte("10.0.0"), 0o644)
	text := `cluster "prod" { kubernetes = "` + kubeversion.Default() + `" }` + "\n" + `locals { network = file("network") }` + "\n"
	write(t, own, []byte(text), 0o644)
	for _, paths := range [][]string{{shared, own}, {own, shared}} {
		c, err := Read(paths[0], LoadOptions{More: paths[1:], NoSSH: true})
		if err != nil {
			t.Fatal(err)
		}
		for got, want := range map[string]string{
			c.File: own, c.StateDir: filepath.Join(dir, "prod/.slipway/prod"),
			c.SSH.KnownHosts: filepath.Join(dir, "shared/known_hosts"), c.Nodes[0].Address.String(): "10.0.0.11",
		} {
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	write(t, own, []byte(text+"ssh {}\n"), 0o644)
	refused(t, shared, LoadOptions{More: []string{own}, NoSSH: true}, "Second ssh block")
	refused(t, shared, LoadOptions{More: []string{own}, NoSSH: true}, "line 2 of")
}

func TestValidateSeesWhatPlanSees(t *testing.T) {
	load(t, source(t, withTwoNodes("backup { enabled = false }")), LoadOptions{NoSSH: true})
	for block, want := range map[string]string{
		`backup { directory = "/etc" }`:              "holds the key that opens the backups",
		`kubelet "gpu" { nodes = { gpu = "true" } }`: "No node has these labels",
		`registry "docker.io" { user = "ann" }`:      "User without a password",
	} {
		refused(t, source(t, withTwoNodes(block)), LoadOptions{NoSSH: true}, want)
	}
}

func TestAnErrorInForEachNamesNodeAndValue(t *testing.T) {
	path := source(t, withTwoNodes(`node "row" {
  for_each = { a = "10.0.1.1", b = "10.0.1.2:x" }
  name     = "gpu-${each.key}"
  role     = "worker"
  address  = each.key == "a" ? "10.0.0.51" : "10.0.0.52"
  bmc {
    address       = each.value
    user          = "admin"
    password_file = "env:BMC"
  }
}`))
	refused(t, path, LoadOptions{NoSSH: true}, "Bad BMC address (node gpu-b)")
	refused(t, path, LoadOptions{NoSSH: true}, `"10.0.1.2:x"`)
}

func TestSecretsAreReadOnlyIfNeeded(t *testing.T) {
	operator(t)
	path := source(t, withTwoNodes(`registry "docker.io" {
  user          = "ann"
  password_file = "env:TEST_PASSWORD"
}`))
	t.Setenv("TEST_PASSWORD", "")
	load(t, path, LoadOptions{SkipSecrets: true})
	refused(t, path, LoadOptions{}, "env:TEST_PASSWORD: that variable of the environment is not set")
	t.Setenv("TEST_PASSWORD", "hunter2\n")
	if got, err := ReadPassword(load(t, path, LoadOptions{}).Registries[0].PasswordFile); got != "hunter2" {
		t.Errorf("got %q, %v", got, err)
	}
}

// A node that vanished without an error would be removed by the next apply.
func TestAnExpressionWithoutAValueIsAnError(t *testing.T) {
	refused(t, source(t, withTwoNodes(`node "gpu" {
  for_each = { for name, row in { a = {} } : name => row if contains(["gpu"], lookup(row, "pool", null)) }
  role     = "worker"
  address  = "10.0.0.51"
}`)), LoadOptions{NoSSH: true}, "No value")
}
