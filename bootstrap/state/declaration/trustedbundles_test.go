package declaration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func declarationWith(setting string) []byte {
	return []byte(`cluster "prod" {
  kubernetes = "` + kubeversion.Default() + `"
  ` + setting + `
}
node "cp-1" {
  role    = "control-plane"
  address = "192.0.2.11"
}
`)
}

func TestStoredDeclarationCannotExtendTrust(t *testing.T) {
	_, err := ReadStored("an archive", declarationWith(`trusted_bundles = ["sha256:`+strings.Repeat("a", 64)+`"]`), "")
	if err == nil || !strings.Contains(err.Error(), "line 3") {
		t.Errorf("error %v, expected one about line 3", err)
	}
}

func TestMachineRemembersTrustedBundles(t *testing.T) {
	key, digest := "SHA256:"+strings.Repeat("K", 43), "sha256:"+strings.Repeat("a", 64)
	path := filepath.Join(t.TempDir(), "cluster.hcl")
	for _, step := range []struct{ given, want []string }{
		{nil, nil},
		{[]string{key}, []string{key}},
		{[]string{digest, key}, []string{key, digest}},
		{nil, []string{key, digest}},
	} {
		c, err := ReadStored("the API", declarationWith(""), "")
		if err != nil {
			t.Fatal(err)
		}
		c.TrustedBundles = step.given
		if c, err = Save(path, c, ""); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(c.TrustedBundles, step.want) {
			t.Errorf("after %q: %q, want %q", step.given, c.TrustedBundles, step.want)
		}
		if text, err := os.ReadFile(path); err != nil || strings.Contains(string(text), key) {
			t.Errorf("the declaration: %v\n%s", err, text)
		}
	}
}
