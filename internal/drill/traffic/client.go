// Package traffic sends steady test traffic to a cluster and records the outcome of every request: API writes and
// reads, a watch, and polls of a canary Service through every node. The caller supplies the dialers.
package traffic

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/drill/report"
)

const (
	attemptTimeout = 5 * time.Second // for one attempt
	retryAfter     = time.Second     // what client-go waits, too, where the server does not say
)

// pace calls do at a steady rate per second, beginning after delay, until ctx ends, and then waits for all calls. It is
// an open loop: a call that takes long delays no other.
func pace(ctx context.Context, rate float64, delay time.Duration, rec *report.Recorder, do func(n int, due time.Time)) {
	var calls sync.WaitGroup
	defer calls.Wait()
	begin := time.Now().Add(delay)
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for n := 0; ; n++ {
		due := begin.Add(time.Duration(float64(n) / rate * float64(time.Second)))
		timer.Reset(time.Until(due))
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		calls.Go(func() {
			defer exit.OnPanic()
			rec.RecordSendDelay(time.Since(due))
			do(n, due)
		})
	}
}

// attempt sends one request, and retries once after a failure. It finishes even if ctx ends, because the outcome still
// counts.
func attempt(ctx context.Context, rec *report.Recorder, s report.Sample, due time.Time, once func(ctx context.Context, again bool) error) report.Sample {
	s.At = rec.Offset(due)
	try := func(again bool) (string, float64) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
		defer cancel()
		err := once(ctx, again)
		seconds := rec.Offset(time.Now()) - s.At
		return reason(err), float64(int(seconds*1e4)) / 1e4
	}
	if s.Error, s.Seconds = try(false); s.Error != "" {
		time.Sleep(retryAfter)
		retry := report.Retry{}
		retry.Error, retry.Seconds = try(true)
		s.Retry = &retry
	}
	return s
}

// reason is err in a few words, "" for none.
func reason(err error) string {
	if err == nil {
		return ""
	}
	var request *url.Error
	if errors.As(err, &request) { // what was asked for is known
		err = request.Err
	}
	text := []rune(err.Error())
	if len(text) > 200 {
		text = append(text[:199], '…')
	}
	return string(text)
}

// Namespace is the namespace of all objects that a drill creates.
const Namespace = "slipway-drill"

// Access holds the address, credentials and dialer for connecting to the API server.
type Access struct {
	Server        string // https://10.0.0.100:6443
	CA, Cert, Key []byte // PEM
	Dial          func(ctx context.Context, network, address string) (net.Conn, error)
}

// oneShotTransport returns a transport that opens a connection for each request.
func (a Access) oneShotTransport() (*http.Transport, error) {
	pair, err := tls.X509KeyPair(a.Cert, a.Key)
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !config.RootCAs.AppendCertsFromPEM(a.CA) {
		return nil, errors.New("the cluster's authority is no certificate in PEM form")
	}
	return &http.Transport{DialContext: a.Dial, DisableKeepAlives: true, TLSClientConfig: config}, nil
}

// oneShotClient opens a new connection for each request, and never retries.
type oneShotClient struct{ api *rest.RESTClient }

func newOneShotClient(a Access) (*oneShotClient, error) {
	transport, err := a.oneShotTransport()
	if err != nil {
		return nil, err
	}
	config := &rest.Config{
		Host: a.Server, APIPath: "/api", QPS: -1, UserAgent: "slipway-drill", WarningHandler: rest.NoWarnings{},
		ContentConfig: rest.ContentConfig{GroupVersion: &corev1.SchemeGroupVersion, NegotiatedSerializer: scheme.Codecs.WithoutConversion()},
	}
	api, err := rest.RESTClientForConfigAndClient(config, &http.Client{Transport: transport})
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", a.Server, err)
	}
	return &oneShotClient{api}, nil
}

func (f *oneShotClient) get(ctx context.Context, name string) (*corev1.ConfigMap, error) {
	out := &corev1.ConfigMap{}
	return out, f.api.Get().Namespace(Namespace).Resource("configmaps").Name(name).MaxRetries(0).Do(ctx).Into(out)
}

// put creates o, or changes what has its resource version.
func (f *oneShotClient) put(ctx context.Context, o *corev1.ConfigMap) (*corev1.ConfigMap, error) {
	request := f.api.Post()
	if o.ResourceVersion != "" {
		request = f.api.Put().Name(o.Name)
	}
	out := &corev1.ConfigMap{}
	return out, request.Namespace(Namespace).Resource("configmaps").Body(o).MaxRetries(0).Do(ctx).Into(out)
}

// newPersistentClient returns an ordinary client, which keeps its connection open.
func newPersistentClient(a Access) (kubernetes.Interface, error) {
	config := &rest.Config{
		Host: a.Server, TLSClientConfig: rest.TLSClientConfig{CAData: a.CA, CertData: a.Cert, KeyData: a.Key},
		Dial: a.Dial, QPS: 50, Burst: 100, UserAgent: "slipway-drill", WarningHandler: rest.NoWarnings{},
	}
	client, err := kubernetes.NewForConfig(kube.Direct(config))
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", a.Server, err)
	}
	return client, nil
}

// Dialer returns a dial function that connects directly from this machine, with a timeout of five seconds.
func Dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: attemptTimeout, KeepAlive: 15 * time.Second}).DialContext
}
