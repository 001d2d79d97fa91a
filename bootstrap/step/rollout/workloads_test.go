package rollout

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

func TestDrainsSpareBarePods(t *testing.T) {
	f := fleettest.New(t)
	pair := f.Certs.NodeLeaves("cp-1")[pki.APIServer]
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"apiVersion": "v1", "kind": "PodList",
			"items": [{"metadata": {"namespace": "shop", "name": "db"}, "spec": {"nodeName": "w-1"}}]}`)
	}))
	api.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}
	api.StartTLS()
	defer api.Close()
	plane, worker, r := f.Machines[0], f.Machines[1], &Rollout{Fleet: f}
	plane.Host, plane.FromKubeadm = fleettest.RedirectHost{To: api.Listener.Addr().String()}, true

	worker.Changes = []node.Change{{
		ID: node.KindFile.ID(layout.KubeletConfig), Action: node.Update, After: "# With settings of the cluster file: 1\n",
	}}
	fleettest.WantErrorContains(t, r.Preflight(t.Context(), nil), "shop/db on w-1 has no controller")

	worker.Changes = append(worker.Changes, node.Change{ID: node.KubeletUnitID, Action: node.Start})
	if err := r.Preflight(t.Context(), nil); err != nil || r.drains(worker) {
		t.Errorf("a node whose kubelet is down must be repaired without a drain: %v", err)
	}

	worker.Changes = []node.Change{{ID: node.KubeletUnitID, Action: node.Restart}}
	for _, isRollback := range []bool{false, true} {
		r.Change = &statedir.VersionChange{From: versiontest.Previous(), To: f.Cluster.Kubernetes, Begun: time.Now(), Back: isRollback}
		fleettest.WantErrorContains(t, r.Preflight(t.Context(), nil), "shop/db on w-1 has no controller")
	}
}
