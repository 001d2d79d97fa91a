package kube

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"k8s.io/client-go/rest"
)

// ClockSkew returns how far the API server's clock is ahead of this computer's, to about a second.
func (c *Client) ClockSkew(ctx context.Context) (skew time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	core := c.Typed.CoreV1().RESTClient().(*rest.RESTClient)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, core.Get().AbsPath("version").URL().String(), nil)
	if err != nil {
		return 0, err
	}
	answer, err := skewRecorder{cmp.Or(core.Client.Transport, http.DefaultTransport), &skew}.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	return skew, answer.Body.Close()
}

// skewRecorder measures the server's clock skew from the Date header.
type skewRecorder struct {
	http.RoundTripper
	into *time.Duration
}

func (t skewRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	asked := time.Now()
	answer, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return answer, err
	}
	said, dateErr := http.ParseTime(answer.Header.Get("Date")) // of whole seconds; a server without a date has no skew
	if earliest, latest := asked.Add(-time.Second), time.Now(); dateErr == nil && said.Before(earliest) {
		*t.into = said.Sub(earliest)
	} else if dateErr == nil && said.After(latest) {
		*t.into = said.Sub(latest)
	}
	return answer, err
}
