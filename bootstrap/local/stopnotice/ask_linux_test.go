package stopnotice

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// booted is a control plane with data of revision 99, whose etcd does not serve yet.
type booted struct {
	asker
	server *httptest.Server
	serves bool
	stops  int
}

// published returns the ConfigMap with these notices.
func published(t *testing.T, notices ...statedir.Notice) *corev1.ConfigMap {
	t.Helper()
	text, err := json.Marshal(notices)
	must(t, err)
	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}, Data: map[string]string{record.NoticesKey: string(text)},
	}
}

// serve starts an API server with one answer. It returns that server, and a kubeconfig for it.
func serve(t *testing.T, keys *pki.Set, answer func(http.ResponseWriter, *http.Request)) (*httptest.Server, string) {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		answer(w, r)
	}))
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	kubeconfig, err := pki.Kubeconfig("test", server.URL, ca, "user", keys.SharedLeaf(pki.Admin))
	must(t, err)
	return server, string(kubeconfig)
}

// bootBeside returns a control plane that can reach an API server, which has the notice n.
func bootBeside(t *testing.T, keys *pki.Set, n pki.StopNotice) *booted {
	t.Helper()
	stored := published(t, statedir.Notice{StopNotice: n})
	server, kubeconfig := serve(t, keys, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(stored) })
	b, m := &booted{server: server}, controlPlane(t, keys)
	nodetest.Write(t, m, layout.ControllerManagerConf, strings.ReplaceAll(kubeconfig, server.URL, "https://127.0.0.1:1"))
	b.receiver = &receiver{m: m, own: &recorded{m: m}}
	b.receiver.revision = func(context.Context, machine.Machine) (int64, error) {
		if !b.serves {
			return 0, errors.New("connection refused")
		}
		return 99, nil
	}
	b.receiver.stop = func(context.Context, machine.Machine) error {
		b.stops++
		return nil
	}
	b.peers = func(context.Context, machine.Machine) []string { return nil }
	b.started, b.waiting = time.Now(), map[string][]statedir.Notice{}
	return b
}

func (b *booted) wantStops(t *testing.T, want int) {
	t.Helper()
	must(t, b.step(t.Context()))
	if b.stops != want {
		t.Fatalf("it has stopped %d times, want %d", b.stops, want)
	}
}

func TestNoticeOfTheEndpointWaitsForEtcd(t *testing.T) {
	keys := newKeys(t)
	b := bootBeside(t, keys, keys.StopNotice("ours", 100))
	b.endpoint = b.server.Listener.Addr().String()
	b.wantStops(t, 0)
	b.server.Close() // the machine has taken the address
	b.serves = true
	b.wantStops(t, 1)
	b.wantStops(t, 1)
}

func TestNoticesOfPeers(t *testing.T) {
	keys := newKeys(t)
	for name, c := range map[string]struct {
		shown pki.StopNotice
		stops int
	}{
		"a later recovery":    {keys.StopNotice("ours", 100), 1},
		"an earlier recovery": {keys.StopNotice("ours", 99), 0},
		"a rehearsal":         {pki.StopNotice{Cluster: "ours", Revision: 100}, 0},
		"other keys":          {newKeys(t).StopNotice("ours", 100), 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := bootBeside(t, keys, c.shown)
			b.serves = true
			b.peers = func(context.Context, machine.Machine) []string { return []string{b.server.Listener.Addr().String()} }
			b.wantStops(t, c.stops)
		})
	}
}
