// Package etcd is a client for single etcd members: status, membership, snapshots, maintenance and a lock. It also
// reads and edits the database files and logs of members that do not run.
package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// Access holds the endpoint and the client credentials of one member.
type Access struct {
	Endpoint      string // https://10.0.0.11:2379
	CA, Cert, Key []byte // PEM
	// Dial opens the connections. If it is nil, they are made directly from this machine.
	Dial func(ctx context.Context, network, address string) (net.Conn, error) `json:"-"`
	// Nearby, if set, takes over the requests that read the whole database.
	Nearby Nearby `json:"-"`
}

// Nearby is a client on the member's own machine. Only its results cross the line to the operator.
type Nearby interface {
	// IsUsable is false if the client cannot be installed there, as on a full disk.
	IsUsable(ctx context.Context) bool
	WriteSnapshot(ctx context.Context, to io.Writer) error
	StoredKinds(ctx context.Context) ([]StoredKind, error)
	FindEncrypted(ctx context.Context, provider string) (string, error)
}

// tlsConfig returns the TLS configuration for connections to the member.
func (a Access) tlsConfig() (*tls.Config, error) {
	pair, err := tls.X509KeyPair(a.Cert, a.Key)
	if err != nil {
		return nil, fmt.Errorf("etcd client certificate: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(a.CA) {
		return nil, errors.New("etcd CA: no certificate in PEM form")
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

// dialer is a.Dial, or an ordinary one.
func (a Access) dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	if a.Dial != nil {
		return a.Dial
	}
	return (&net.Dialer{Timeout: dialTimeout}).DialContext
}

// The timeouts of one request. A member that is down fails to connect. A slow or busy one connects, and answers late.
const (
	dialTimeout    = 3 * time.Second
	requestTimeout = 10 * time.Second
)

// Client talks to one member. Safe for concurrent use.
type Client struct {
	api      *clientv3.Client
	endpoint string
	borrowed bool
	nearby   Nearby // nil for none
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
}

// Connect returns a client for one member. It does not wait for the connection. Tests pass options to intercept
// requests.
func Connect(a Access, options ...grpc.DialOption) (*Client, error) {
	config, err := a.tlsConfig()
	if err != nil {
		return nil, err
	}
	a.Dial = a.dialer()
	dialer := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		return a.Dial(ctx, "tcp", hostPort(addr))
	})
	api, err := clientv3.New(clientv3.Config{
		Endpoints: []string{a.Endpoint}, DialOptions: append([]grpc.DialOption{dialer}, options...), Logger: zap.NewNop(),
		TLS: config,
		// Reconnect soon: members are waited for while they start.
		BackoffWaitBetween: 100 * time.Millisecond,
	})
	if err != nil {
		return nil, fmt.Errorf("etcd client of %s: %w", a.Endpoint, err)
	}
	return &Client{api: api, endpoint: a.Endpoint, dial: a.Dial, nearby: a.Nearby}, nil
}

// hasNearby reports whether a [Nearby] takes over. Otherwise all data crosses the line, which is only slower.
func (c *Client) hasNearby(ctx context.Context) bool {
	return c.nearby != nil && c.nearby.IsUsable(ctx)
}

// hostPort returns the host and port of a URL, or endpoint itself if that is not a URL.
func hostPort(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil && u.Host != "" {
		return u.Host
	}
	return endpoint
}

// checkListening returns an error at once if the member refuses connections. The etcd client would retry until its
// timeout.
func (c *Client) checkListening(ctx context.Context) error {
	if c.api.ActiveConnection().GetState() == connectivity.Ready {
		return nil
	}
	conn, err := c.dial(ctx, "tcp", hostPort(c.endpoint))
	if err != nil {
		return fmt.Errorf("etcd %s: %w", c.endpoint, err)
	}
	return conn.Close()
}

// Close ends the connection, unless c comes from [Client.Borrow].
func (c *Client) Close() error {
	if c.borrowed {
		return nil
	}
	return c.api.Close()
}

// Borrow returns a client that shares the connection of c, and works until c is closed. It starts to
// connect, unless c has done so.
func (c *Client) Borrow() *Client {
	c.api.ActiveConnection().Connect()
	borrowed := *c
	borrowed.borrowed = true
	return &borrowed
}

// ConnectSocket returns a client for a member that listens on the Unix socket at path, without TLS. It does not wait
// for the connection.
func ConnectSocket(path string) (*Client, error) {
	endpoint := "unix://" + path
	api, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, Logger: zap.NewNop(), BackoffWaitBetween: 100 * time.Millisecond,
	})
	if err != nil {
		return nil, fmt.Errorf("etcd client of %s: %w", endpoint, err)
	}
	return &Client{api: api, endpoint: endpoint, dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "unix", path)
	}}, nil
}

// Put stores value under key. The key must be outside of Kubernetes' prefix /registry/.
func (c *Client) Put(ctx context.Context, key string, value []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.api.Put(ctx, key, string(value)); err != nil {
		return fmt.Errorf("etcd %s: write %s: %w", c.endpoint, key, err)
	}
	return nil
}

// Get returns the value of key, or nil if the key does not exist. If allowStale is set, the read needs no quorum and
// the value may be out of date.
func (c *Client) Get(ctx context.Context, key string, allowStale bool) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.checkListening(ctx); err != nil {
		return nil, err
	}
	var how []clientv3.OpOption
	if allowStale {
		how = append(how, clientv3.WithSerializable())
	}
	got, err := c.api.Get(ctx, key, how...)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: read %s: %w", c.endpoint, key, err)
	}
	if len(got.Kvs) == 0 {
		return nil, nil
	}
	return got.Kvs[0].Value, nil
}

// Names returns the keys that begin with prefix, without it, in their order. It needs quorum.
func (c *Client) Names(ctx context.Context, prefix string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got, err := c.api.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, fmt.Errorf("etcd %s: list %s: %w", c.endpoint, prefix, err)
	}
	var names []string
	for _, kv := range got.Kvs {
		names = append(names, strings.TrimPrefix(string(kv.Key), prefix))
	}
	return names, nil
}

// pollTimeout limits one read of [Client.Poll]. It is short, because the caller connects again sooner than gRPC would.
const pollTimeout = 2 * time.Second

// Poll reads key with quorum, and passes its value to use, with a pause between the reads. The value is nil if the key
// does not exist. Poll returns when ctx ends, a read fails, or use returns an error. Unlike a watch, it notices a
// member that is cut off or was restored.
func (c *Client) Poll(ctx context.Context, key string, pause time.Duration, use func(value []byte) error) error {
	if err := c.checkListening(ctx); err != nil {
		return err
	}
	for {
		within, cancel := context.WithTimeout(ctx, pollTimeout)
		got, err := c.api.Get(within, key)
		cancel()
		if err != nil {
			return fmt.Errorf("etcd %s: read %s: %w", c.endpoint, key, err)
		}
		var value []byte
		if len(got.Kvs) > 0 {
			value = got.Kvs[0].Value
		}
		if err := use(value); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
}
