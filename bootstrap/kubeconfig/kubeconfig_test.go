package kubeconfig

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/event"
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

// TestFollowRenewsTheAdministrator: a revoked certificate in the state directory is replaced, also by a read-only
// command.
func TestFollowRenewsTheAdministrator(t *testing.T) {
	r := applied(t)
	r.Certs.Access = r.Certs.Access.RevokeAdmin(time.Now())
	want := r.Certs.Access.AdminName()
	if err := r.Dir.Save(r.Certs); err != nil {
		t.Fatal(err)
	}
	r.Close()
	reader, err := fleet.Open(r.Cluster, event.Discard, fleet.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	Follow(t.Context(), reader)
	text, err := ForAdmin(reader)
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(text)
	if err != nil {
		t.Fatal(err)
	}
	if pair, err := tls.X509KeyPair(config.CertData, config.KeyData); err != nil || pair.Leaf.Subject.CommonName != want {
		t.Errorf("the certificate is not one of %s: %v", want, err)
	}
}
