package kubeconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/pki"
)

// applied is a cluster that has a state directory.
func applied(t *testing.T) *fleet.Fleet {
	t.Helper()
	r := fleettest.New(t)
	if err := r.Dir.Save(r.Certs); err != nil {
		t.Fatal(err)
	}
	return r
}

// TestViewOfNothing: looking makes nothing, and knows that there is nothing.
func TestViewOfNothing(t *testing.T) {
	c := fleettest.New(t).Cluster
	c.StateDir = filepath.Join(t.TempDir(), "none")
	r, err := fleet.Open(c, event.Discard, fleet.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := ForAdmin(r); err == nil || !strings.Contains(err.Error(), "apply the cluster first") {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(c.StateDir); err == nil {
		t.Error("looking made the state directory")
	}
}

// TestIssue: a person's kubeconfig is usable by itself, and says when it ends, also where the authority ends sooner
// than was asked for.
func TestIssue(t *testing.T) {
	r := applied(t)
	alice := pki.User{Name: "alice", Groups: []string{"developers"}}
	for lifetime, cut := range map[time.Duration]bool{time.Hour: false, 2 * r.Cluster.PKI.CALifetime: true} {
		grant, err := Issue(r, alice, lifetime)
		if err != nil {
			t.Fatal(err)
		}
		if grant.Shortened != cut || cut != grant.Expires.Before(time.Now().Add(lifetime-time.Minute)) {
			t.Errorf("%s: ends at %s, cut: %t", lifetime, grant.Expires, grant.Shortened)
		}
		config, err := clientcmd.RESTConfigFromKubeConfig(grant.Kubeconfig)
		if err != nil {
			t.Fatal(err)
		}
		if config.Host != "https://10.0.0.100:6443" || len(config.CAData) == 0 || len(config.KeyData) == 0 {
			t.Errorf("%+v", config)
		}
	}
}
