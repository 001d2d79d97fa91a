package config

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestDataDirectory(t *testing.T) {
	read := func(cluster, node, more string) (*Cluster, error) {
		file := filepath.Join(t.TempDir(), "cluster.hcl")
		text := fmt.Sprintf("cluster \"c\" {\nkubernetes = \"1.30.3\"\n%s\n}\n"+
			"node \"a\" {\nrole = \"control-plane\"\naddress = \"10.0.0.1\"\n%s\n}\n%s\n", cluster, node, more)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return Read(file, LoadOptions{NoSSH: true, Minors: kubeversion.List{{Newest: "1.30.3"}}})
	}
	const data = `data_directory = "/data/"`
	for own, want := range map[string]string{"": "/data", `data_directory = "/srv"`: "/srv", `data_directory = "/var/lib"`: ""} {
		c, err := read(data, own, "")
		if err != nil {
			t.Fatal(err)
		}
		if got := c.DataDir(c.Nodes[0]); got != want || bytes.Count(Write(c), []byte("data_directory")) != 1+min(1, len(own)) {
			t.Errorf("%s: got %q, want %q; written:\n%s", own, got, want, Write(c))
		}
	}
	for _, dir := range []string{"data", "/", "/my data", "/a'b", "/tmp/x", "/etc", "/var/lib/kubelet/x"} {
		if _, err := read("", fmt.Sprintf("data_directory = %q", dir), ""); err == nil {
			t.Errorf("%s is accepted", dir)
		}
	}
	if _, err := read(data, "", `volumes { directory = "/data/kubelet/volumes" }`); err == nil {
		t.Error("volumes may lie where destroy deletes")
	}
}
