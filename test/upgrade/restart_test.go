//go:build torture

package upgrade

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// TestRestartsFailNoRequest restarts the API servers while clients write over open connections. Slow requests must end
// well, and must not hold up a client with a short timeout.
func TestRestartsFailNoRequest(t *testing.T) {
	c := harness.NewCluster(t, "restarts", "10.161.9", "cp-1=11", "cp-2=12", "cp-3=13")
	nodes := `load_balancer "vip" {}` + "\n"
	for _, name := range harness.PlaneNames(1, 2, 3) {
		nodes += harness.NodeBlock(name, "control-plane", harness.LastOctet(name))
	}
	c.Must("apply", "-f", c.Write(nodes))

	writers := map[string]*harness.Writer{"fast": c.StartWriter(50 * time.Millisecond)}
	for _, delay := range []time.Duration{4 * time.Second, 5 * time.Second, 7 * time.Second} {
		config := c.Config()
		config.Timeout += delay
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return lateBody{delay, next} })
		writers[delay.String()] = c.StartWriterAs(config, 0)
	}
	c.Must("apply", "-f", c.Write(nodes+`component "kube-apiserver" { flags = { v = "1" } }`))
	for name, w := range writers {
		w.Stop()
		if failed := w.Check(); len(failed) > 0 {
			t.Errorf("these requests of the writer %q have failed, want none: %v", name, failed)
		}
	}
}

// lateBody sends the header of a request at once, and its body after a delay.
type lateBody struct {
	delay time.Duration
	next  http.RoundTripper
}

func (l lateBody) RoundTrip(r *http.Request) (*http.Response, error) {
	body := r.Body
	late, sender := io.Pipe()
	time.AfterFunc(l.delay, func() {
		_, err := io.Copy(sender, body)
		sender.CloseWithError(err)
	})
	r = r.Clone(r.Context())
	r.Body = late
	return l.next.RoundTrip(r)
}
