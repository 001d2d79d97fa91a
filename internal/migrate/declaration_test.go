package migrate_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/migrate"
)

// storedDeclaration returns a fixture, or the cluster file in it.
func storedDeclaration(t *testing.T, name string) []byte {
	t.Helper()
	path := "testdata/backup/" + name
	if strings.HasSuffix(name, ".hcl") {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	a, err := archive.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	return a.ClusterFile()
}

// linesOnlyIn returns the settings of text that other lacks, sorted.
func linesOnlyIn(text, other []byte) []string {
	found := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		found[strings.Join(strings.Fields(line), " ")] = true
	}
	for line := range strings.Lines(string(other)) {
		delete(found, strings.Join(strings.Fields(line), " "))
	}
	maps.DeleteFunc(found, func(line string, _ bool) bool {
		return !strings.Contains(line, " = ") || strings.HasPrefix(line, "kubernetes =")
	})
	return slices.Sorted(maps.Keys(found))
}

// Each setting of an earlier declaration is still there when today's program has read it and written it again, or it
// has its successor.
func TestEarlierDeclarations(t *testing.T) {
	const drills = `allow = ["partition", "restore", "power-loss"]`
	none := []string{`plugin = "none"`, `pods = "none"`, `provider = "none"`, `proxy = "none"`}
	for name, want := range map[string]struct{ gone, added []string }{
		"a5a858c1.slipway": {
			gone: []string{`allow = ["node-loss", "etcd-restore", "watch"]`, `for = "tests"`},
			added: []string{`"for" = "tests"`, `allow = ["partition", "restore", "watch"]`, `directory = "/var/lib/volumes"`, `enabled = false`,
				`enforce = "privileged"`, `external_ips = true`, `plugin = "slipway"`, `policies = false`, `reserve = false`},
		},
		"276d713e.slipway": {
			gone:  []string{`allow = ["node-loss", "etcd-restore", "machine-loss"]`, `plugin = "flannel"`},
			added: []string{drills, `external_ips = true`, `plugin = "slipway"`, `reserve = false`},
		},
		"276d713e-other-network.hcl": {
			gone: none,
			added: []string{`enabled = false`, `enforce = "privileged"`, `external_ips = true`, `plugin = false`, `pods = false`,
				`proxy = false`, `reserve = false`},
		},
		"d679b15b.slipway": {
			gone: []string{`allow = ["rotate", "node-loss", "maintain", "etcd-restore", "machine-loss", "overload"]`,
				`masquerade = "false"`, `plugin = "flannel"`},
			added: []string{drills, `masquerade = false`, `plugin = "slipway"`},
		},
		"d679b15b-other-network.hcl": {
			gone:  slices.Concat([]string{`external_ips = false`}, none, []string{`reserve = true`}), // today's defaults
			added: []string{`enabled = false`, `enforce = "privileged"`, `plugin = false`, `pods = false`, `proxy = false`},
		},
		"6789d7ff.slipway": {},
	} {
		t.Run(name, func(t *testing.T) {
			stored := storedDeclaration(t, name)
			c, err := config.OpenStored(name, stored, config.LoadOptions{Stored: true, Kubernetes: kubeversion.Default(), AllowUnsupported: true})
			if err != nil {
				t.Fatal(err)
			}
			today := config.Write(c)
			if diff := cmp.Diff(want.gone, linesOnlyIn(stored, today)); diff != "" {
				t.Errorf("settings that are gone (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(want.added, linesOnlyIn(today, stored)); diff != "" {
				t.Errorf("settings that were added (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(string(today), string(migrate.Declaration(today))); diff != "" {
				t.Errorf("today's declaration is changed (-want +got):\n%s", diff)
			}
		})
	}
}

// Only Slipway's own words are replaced, and not the user's text that looks like them.
func TestDeclarationKeepsUsersText(t *testing.T) {
	const labels = "node \"a\" {\n  labels = {\n    plugin = \"flannel\"\n    proxy  = \"none\"\n    drill  = \"node-loss\"\n  }\n}\n"
	got := string(migrate.Declaration(append(storedDeclaration(t, "d679b15b.slipway"), labels...)))
	if !strings.Contains(got, labels) {
		t.Errorf("got:\n%s\nwant it to have:\n%s", got, labels)
	}
}

// The admission configuration of the operator's takes the place of the pod_security block.
func TestDeclarationWithOwnAdmission(t *testing.T) {
	const files = "component \"kube-apiserver\" {\n  files = {\n    admission-control-config-file = \"(installed)\"\n  }\n}\n"
	text := append(storedDeclaration(t, "d679b15b-other-network.hcl"), files...)
	if _, err := config.OpenStored("it", text, config.LoadOptions{Stored: true, Kubernetes: kubeversion.Default(), AllowUnsupported: true}); err != nil {
		t.Error(err)
	}
}
