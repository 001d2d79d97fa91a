package traffic

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/drill/report"
)

// Route is a way to reach the canary's Service through one node.
type Route struct {
	Node string
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// CheckNode returns nil if the node is reachable. It is called after a failed poll, to distinguish a lost node from a
	// failure of the Service.
	CheckNode func(ctx context.Context) error
}

// Poll requests url through each route, rate times per second, and records the outcomes in rec. Each request uses a new
// connection. Poll returns after ctx has ended.
func Poll(ctx context.Context, rec *report.Recorder, ways []Route, url string, rate float64) {
	var all sync.WaitGroup
	for i, w := range ways {
		client := w.client()
		// Not all at the same moment.
		delay := time.Duration(float64(i) / float64(len(ways)) / rate * float64(time.Second))
		all.Go(func() {
			defer exit.OnPanic()
			pace(ctx, rate, delay, rec, func(_ int, due time.Time) {
				s := attempt(ctx, rec, report.Sample{Kind: report.Poll, Node: w.Node}, due, func(ctx context.Context, _ bool) error {
					return ask(ctx, client, url)
				})
				if s.Error != "" {
					ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
					defer cancel()
					s.Unmeasured = w.CheckNode(ctx) != nil
				}
				rec.Add(s)
			})
		})
	}
	all.Wait()
}

// Probe requests url once through the node. It returns an error unless the status is 200.
func (w Route) Probe(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if err := ask(ctx, w.client(), url); err != nil {
		return fmt.Errorf("the Service through %s: %w", w.Node, err)
	}
	return nil
}

func (w Route) client() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: w.Dial, DisableKeepAlives: true}}
}

func ask(ctx context.Context, client *http.Client, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if _, err := io.Copy(io.Discard, io.LimitReader(answer.Body, 1<<20)); err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("answer %s", answer.Status)
	}
	return nil
}
