package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestOnlyANewClusterNeedsAnOddNumber(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cluster.hcl")
	text := `cluster "c" {
  kubernetes = "` + kubeversion.Default() + `"
  endpoint   = "10.0.0.100:6443"
}
load_balancer "vip" {}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
node "cp-2" {
  role    = "control-plane"
  address = "10.0.0.12"
}
`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Read(path, LoadOptions{NoSSH: true})
	if err != nil {
		t.Fatal(err)
	}
	if c.CheckNew() == nil {
		t.Error("a new cluster may have two control planes")
	}
}

// TestPast: what an archive declares may be of a version that is not made any more, and is read as one that is; a file never.
func TestPast(t *testing.T) {
	text := []byte("cluster \"c\" {\n  kubernetes = \"1.20.0\"\n}\nnode \"cp-1\" {\n  role    = \"control-plane\"\n  address = \"10.0.0.11\"\n}\n")
	for name, c := range map[string]struct {
		opts LoadOptions
		want string
	}{
		"as it is":           {LoadOptions{}, ""},
		"with another":       {LoadOptions{Kubernetes: kubeversion.Default()}, ""},
		"of the past":        {LoadOptions{AllowUnsupported: true}, ""},
		"of the past, as of": {LoadOptions{AllowUnsupported: true, Kubernetes: kubeversion.Default()}, kubeversion.Default()},
	} {
		got, err := ReadStored("c.hcl", text, c.opts)
		if (err == nil) != (c.want != "") || err == nil && got.Kubernetes != c.want {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
