package stopnotice

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/statedir"
)

func wantDue(t *testing.T, r *repeater, want ...statedir.Notice) {
	t.Helper()
	isDue := func(context.Context) (bool, error) { return reflect.DeepEqual(r.due(), want), nil }
	if err := wait.PollUntilContextTimeout(t.Context(), time.Millisecond, 30*time.Second, true, isDue); err != nil {
		t.Fatalf("the worker sends %+v, want %+v", r.due(), want)
	}
}

func TestWorkerSendsWhileNoPresentServerAnswers(t *testing.T) {
	keys := newKeys(t)
	earlier := statedir.Notice{StopNotice: keys.StopNotice("ours", 50), To: loopback}
	latest := statedir.Notice{StopNotice: keys.StopNotice("ours", 100), To: loopback}
	shown := make(chan statedir.Notice, 1)
	_, kubeconfig := serve(t, keys, func(w http.ResponseWriter, _ *http.Request) {
		for n := range shown {
			_ = json.NewEncoder(w).Encode(map[string]any{"type": "MODIFIED", "object": published(t, n)})
			w.(http.Flusher).Flush()
		}
	})
	m := nodetest.New(t)
	nodetest.Write(t, m, layout.KubeletConf, kubeconfig)
	nodetest.Write(t, m, keptFile, `[{"clu`)
	r := &repeater{m: m}
	if err := r.load(); err == nil {
		t.Error("the damaged file is not reported")
	}
	ended := make(chan error)
	go func() { ended <- r.watch(t.Context()) }()

	shown <- latest
	shown <- earlier // as a server that was given up
	wantDue(t, r, latest)
	shown <- latest
	wantDue(t, r)
	close(shown)
	must(t, <-ended)
	wantDue(t, r, latest)

	rebooted := &repeater{m: m}
	must(t, rebooted.load())
	wantDue(t, rebooted, latest)
}
