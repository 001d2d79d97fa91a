// Package kube is Slipway's client for the Kubernetes API. It applies and diffs objects, checks readiness, drains and
// labels nodes, manages bootstrap tokens, and holds the cluster lock.
//
// The methods that check a condition look once and do not wait. Their error says what is still missing, and callers
// poll them.
package kube

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/kubeversion"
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

const (
	// answerTimeout limits each request.
	answerTimeout = 30 * time.Second
	// anyRate turns client-go's limit of requests off. Our loops limit how many run at a time, and the API server
	// shares its capacity fairly.
	anyRate = -1
)

// Client talks to one API server, or with [Failover] to any of a cluster's. Safe for concurrent use.
type Client struct {
	// Typed is the client-go clientset, for requests that have no method here.
	Typed    kubernetes.Interface
	dynamic  dynamic.Interface
	metadata metadata.Interface
	server   string
	kinds    meta.ResettableRESTMapper // of the API, for objects of users; nil for Slipway's own

	transport http.RoundTripper // adds the credentials
	choice    *serverChoice     // nil for a client of one address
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
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := a.Dial(ctx, network, address)
			if err != nil {
				return nil, exit.Wrap(err).WithKind(ErrUnsent)
			}
			return conn, nil
		},
		Timeout: answerTimeout, QPS: anyRate,
	})
}

// ConnectWithConfig returns a client for a client-go configuration, which it makes [Direct]. It makes no request.
func ConnectWithConfig(config *rest.Config) (*Client, error) {
	config = Direct(config)
	config.UserAgent, config.WarningHandler = FieldManager, rest.NoWarnings{} // or else client-go writes them to stderr
	shared, err := rest.HTTPClientFor(config)                                 // one connection serves all clients
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", config.Host, err)
	}
	typed, err := kubernetes.NewForConfigAndClient(config, shared)
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", config.Host, err)
	}
	dyn, err := dynamic.NewForConfigAndClient(config, shared)
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", config.Host, err)
	}
	names, err := metadata.NewForConfigAndClient(config, shared)
	if err != nil {
		return nil, fmt.Errorf("client of %s: %w", config.Host, err)
	}
	return &Client{
		Typed: typed, dynamic: dyn, metadata: names, server: config.Host, transport: cmp.Or(shared.Transport, http.DefaultTransport),
	}, nil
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
	config.Timeout, config.QPS = answerTimeout, anyRate
	client, err := ConnectWithConfig(config)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	return client, nil
}

// Version returns the API server's version, such as 1.30.2. Any authenticated user may read it.
func (c *Client) Version(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	text, err := c.Typed.Discovery().RESTClient().Get().AbsPath("/version").DoRaw(ctx)
	if err != nil {
		return "", fmt.Errorf("ask %s for its version: %w", c.server, err)
	}
	var info version.Info
	if err := json.Unmarshal(text, &info); err != nil {
		return "", fmt.Errorf("ask %s for its version: %w", c.server, err)
	}
	return kubeversion.FromGitVersion(info.GitVersion), nil
}

// ClockSkew returns how far the API server's clock is ahead of this computer's, to about a second.
func (c *Client) ClockSkew(ctx context.Context) (skew time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Typed.CoreV1().RESTClient().Get().AbsPath("version").URL().String(), nil)
	if err != nil {
		return 0, err
	}
	answer, err := skewRecorder{c.transport, &skew}.RoundTrip(request)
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

// StartProxy lets another program use the client's connection and credentials. It serves the API on a loopback port, and
// writes a kubeconfig with a random token for that port to path. The token is worthless after stop, or once this
// process has ended. So no key is written, and a program that outlives this process cannot change the cluster.
//
// Each of filters wraps the API's handler, and may answer requests itself.
func (c *Client) StartProxy(path string, filters ...func(api http.Handler) http.Handler) (stop func() error, err error) {
	target, err := url.Parse(c.server)
	if c.transport == nil || err != nil {
		return nil, fmt.Errorf("the client of %s has no connection to share", c.server)
	}
	chain, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, err
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		return nil, err
	}
	token := rand.Text()
	if err := writeProxyKubeconfig(path, listener.Addr(), chain, token); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	quiet := log.New(io.Discard, "", 0) // the other program gets the errors
	var proxy http.Handler = &httputil.ReverseProxy{
		Transport: c.transport, FlushInterval: -1, ErrorLog: quiet,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Authorization")
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	for _, filter := range filters {
		proxy = filter(proxy)
	}
	server := &http.Server{ReadHeaderTimeout: requestTimeout, ErrorLog: quiet}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			http.Error(w, "wrong token", http.StatusUnauthorized)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	served := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		served <- server.Serve(listener)
	}()
	return func() error {
		closed := server.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return closed
	}, nil
}

func writeProxyKubeconfig(path string, address net.Addr, ca []byte, token string) error {
	const name = "slipway"
	text, err := clientcmd.Write(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{name: {Server: "https://" + address.String(), CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: {Token: token}},
		Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}},
		CurrentContext: name,
	})
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
