// Package kube is Slipway's client for the Kubernetes API. It applies and diffs objects, checks readiness, drains and
// labels nodes, manages bootstrap tokens, and holds the cluster lock.
//
// The methods that check a condition look once and do not wait. Their error says what is still missing, and callers
// poll them.
package kube

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// FieldManager is the server-side apply field manager for Slipway's own objects.
const FieldManager = "slipway"

// The timeouts of one health request. A machine that is off fails to connect. A slow or busy one connects and answers
// late, and must not count as dead.
const (
	dialTimeout    = 3 * time.Second
	requestTimeout = 10 * time.Second
)

// Access holds the URL of one API server and the client credentials for it.
type Access struct {
	Server string // https://10.0.0.11:6443
	CA     []byte // PEM, as are Cert and Key
	Cert   []byte
	Key    []byte
	Token  string // a bearer token, in place of Cert and Key
	// Insecure accepts any certificate of the server. The caller must authenticate the answers.
	Insecure bool
	// Dial opens the connections. If it is nil, they are made from this machine.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Wrap may be nil. It sees each request and its answer.
	Wrap func(http.RoundTripper) http.RoundTripper
}

// Client talks to one API server. Safe for concurrent use.
type Client struct {
	// Typed is the client-go clientset, for requests that have no method here.
	Typed   kubernetes.Interface
	dynamic dynamic.Interface
	server  string
	kinds   meta.ResettableRESTMapper // of the API, for objects of users; nil for Slipway's own
}

// Connect returns a client for the API server in a. It makes no request.
func Connect(a Access) (*Client, error) {
	if a.Dial == nil {
		a.Dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	return ConnectWithConfig(&rest.Config{
		Host:            a.Server,
		TLSClientConfig: rest.TLSClientConfig{CAData: a.CA, CertData: a.Cert, KeyData: a.Key, Insecure: a.Insecure},
		BearerToken:     a.Token,
		WrapTransport:   a.Wrap,
		Dial:            a.Dial,
		Timeout:         30 * time.Second,
		QPS:             200, Burst: 400, // our own few hundred calls must not wait for each other
	})
}

// ConnectWithConfig returns a client for a client-go configuration. It makes no request.
func ConnectWithConfig(config *rest.Config) (*Client, error) {
	config = rest.CopyConfig(config)
	config.UserAgent, config.WarningHandler = FieldManager, rest.NoWarnings{} // or else client-go writes them to stderr
	typed, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", config.Host, err)
	}
	dyn, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", config.Host, err)
	}
	return &Client{Typed: typed, dynamic: dyn, server: config.Host}, nil
}

// CheckReady returns nil if the API server's /readyz succeeds. Otherwise the error names the failing checks.
func (c *Client) CheckReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	said, err := c.Typed.Discovery().RESTClient().Get().AbsPath("/readyz").DoRaw(ctx)
	if err == nil {
		return nil
	}
	if failing := failingChecks(string(said)); len(failing) > 0 {
		return fmt.Errorf("API server %s is not ready: not yet %s", c.server, summarize(failing))
	}
	return fmt.Errorf("API server %s is not ready: %w", c.server, err)
}

// failingChecks are the names in the answer of /readyz that are marked as failing, out of some forty.
func failingChecks(said string) (names []string) {
	for line := range strings.Lines(said) {
		if rest, failing := strings.CutPrefix(line, "[-]"); failing {
			name, _, _ := strings.Cut(rest, " failed:")
			names = append(names, strings.TrimPrefix(strings.TrimSpace(name), "poststarthook/"))
		}
	}
	return names
}

// ConnectWithKubeconfig returns a client for the kubeconfig file at path. It makes no request.
func ConnectWithKubeconfig(path string) (*Client, error) {
	config, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	config.Timeout, config.QPS, config.Burst = 30*time.Second, 200, 400
	client, err := ConnectWithConfig(config)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	return client, nil
}
