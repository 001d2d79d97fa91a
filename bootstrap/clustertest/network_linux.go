package clustertest

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/grpc"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node/inventory"
)

// connector leads a process to the world. Requests to etcd and the API pass through the real clients, but not through TLS,
// which would take most of the time.
type connector struct{ *Process }

var errRefused = errors.New("connection refused")

func (c connector) Host(ctx context.Context, n config.Node) (host.Host, error) {
	s := remoteSession{&session{Process: c.Process, m: c.w.at(n.Address.String())}}
	if s.m == nil {
		return nil, &host.UnreachableError{Host: n.Address.String(), Phase: host.PhaseConnect, Err: errOff}
	}
	err := s.request(ctx, func() error {
		switch {
		case s.m.access&SSHDropped != 0:
			return errOff
		case s.m.access&HostKeyChanged != 0:
			return s.changedKeyError()
		case s.m.access&LoginRefused != 0 || s.m.file(LockoutFile) != nil && s.m.file(AllowFile) == nil:
			return exit.New(exit.Machine, "no key was accepted", "repair its SSH login")
		}
		return nil
	})
	if lost, ok := errors.AsType[*host.UnreachableError](err); ok {
		lost.Phase = host.PhaseConnect
	}
	if err == nil && s.hangs() {
		err = host.Within(ctx, s, loginTimeout, func(ctx context.Context) error { return s.Run(ctx, host.Command{Args: []string{"true"}}) })
	}
	return s, err
}

func (c connector) LocalHost() host.Host { return &session{Process: c.Process, m: c.here} }

func (c connector) API(a kube.Access) (*kube.Client, error) {
	server := apiServer{Process: c.Process, address: strings.TrimPrefix(a.Server, "https://"), user: userOf(a)}
	return kube.ConnectWithConfig(&rest.Config{Host: a.Server, QPS: -1, Transport: server, WrapTransport: a.Wrap})
}

func (c connector) Etcd(a etcd.Access) (*etcd.Client, error) {
	s := etcdServer{c.Process, c.w.at(a.Endpoint)}
	a.Nearby = nil // it would make the same requests
	return etcd.Connect(a, grpc.WithChainUnaryInterceptor(s.unary), grpc.WithChainStreamInterceptor(s.stream))
}

// Dial connects from the process. An operator reaches the API servers, and no member of etcd.
func (c connector) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return dial(ctx, c.request, func() (func(net.Conn), error) {
		if c.here != nil {
			return c.w.listener(c.here, address)
		}
		if !strings.HasSuffix(address, ":6443") {
			return nil, errRefused
		}
		return c.w.listener(new(machine), address)
	})
}

// Dial connects from the machine to etcd, an API server, the cluster's DNS, the endpoint, or a Service in front of the API servers.
func (s *session) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return dial(ctx, s.request, func() (func(net.Conn), error) { return s.w.listener(s.m, address) })
}

// dial connects to the server that find returns, which runs as a request.
func dial(
	ctx context.Context, request func(context.Context, func() error) error, find func() (func(net.Conn), error),
) (net.Conn, error) {
	var serve func(net.Conn)
	err := request(ctx, func() (err error) {
		serve, err = find()
		return err
	})
	if err != nil {
		time.Sleep(refusalTime)
		return nil, err
	}
	client, server := net.Pipe()
	go func() {
		defer exit.OnPanic()
		defer server.Close()
		serve(server)
	}()
	return client, nil
}

// refusalTime is how long a request takes to fail. It keeps callers from polling thousands of times while they wait.
const refusalTime = 500 * time.Millisecond

func (w *World) listener(from *machine, address string) (serve func(net.Conn), err error) {
	to, api := w.at(address), slices.IndexFunc(w.machines, w.servesAPI)
	balances := func(m *machine) bool { return m.holdsEndpoint(address) }
	switch {
	case to != nil && to.access&PortsDropped != 0:
	case strings.HasSuffix(address, ":2379") && w.memberOn(to) != nil:
		return func(net.Conn) {}, nil
	case strings.HasSuffix(address, ":2380") && w.memberOn(to) != nil:
		list, err := json.Marshal(w.clusters[to.data.token].list())
		return serveHTTPS(to, layout.EtcdKeys+"/peer", http.StatusOK, list), err
	case strings.HasSuffix(address, ":6443") && to != nil && to.works(layout.APIServer):
		code := http.StatusOK
		if !w.servesAPI(to) {
			code = http.StatusInternalServerError
		}
		return serveHTTPS(to, layout.PKI+"/apiserver", code, nil), nil
	case strings.HasSuffix(address, ":53") && from.proxies():
		return serveDNS, nil
	case api >= 0 && slices.ContainsFunc(w.machines, balances),
		api >= 0 && address == serviceIP+":6443" && from.proxies():
		return serveHTTPS(w.machines[api], layout.PKI+"/apiserver", http.StatusOK, nil), nil
	}
	return nil, fmt.Errorf("%s: %w", address, errRefused)
}

// apiAt returns the machine whose API server answers at address, which may be the endpoint. It returns nil if none does.
func (w *World) apiAt(address string) *machine {
	if m := w.at(address); m != nil && w.servesAPI(m) {
		return m
	}
	balances := func(m *machine) bool { return m.holdsEndpoint(address) }
	if i := slices.IndexFunc(w.machines, w.servesAPI); i >= 0 && slices.ContainsFunc(w.machines, balances) {
		return w.machines[i]
	}
	return nil
}

// Endpoint is the shared address of a cluster file, unless a test moves it.
const Endpoint = "10.0.0.100:6443"

// serveHTTPS answers one request with that status code and body, and shows the certificate that m has at pair.
func serveHTTPS(m *machine, pair string, code int, body []byte) func(net.Conn) {
	cert, key := m.file(pair+".crt"), m.file(pair+".key")
	return func(conn net.Conn) { // the client reports any failure
		conn = tls.Server(conn, &tls.Config{
			MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
				own, err := tls.X509KeyPair(cert, key)
				return &own, err
			},
		})
		if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
			fmt.Fprintf(conn, "HTTP/1.1 %d %s\r\nContent-Length: %d\r\n\r\n%s", code, http.StatusText(code), len(body), body)
			_, _ = io.Copy(io.Discard, conn)
		}
	}
}

// serveDNS answers one query over TCP. The client reports any failure.
func serveDNS(conn net.Conn) {
	var m dnsmessage.Message
	query := make([]byte, 512)
	if n, err := conn.Read(query); err != nil || m.Unpack(query[2:n]) != nil {
		return
	}
	m.Response, m.Authoritative = true, true
	m.Answers = []dnsmessage.Resource{{
		Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET},
		Body:   &dnsmessage.AResource{A: [4]byte{10, 96, 0, 1}},
	}}
	if answer, err := m.Pack(); err == nil {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
	}
}

// initResolver makes package net create its global channels. If a bubble created them, no other could use them.
func initResolver() {
	r := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errRefused }}
	_, _ = r.LookupNetIP(context.Background(), "ip4", "slipway.invalid.") // it must fail
}

// Move gives a machine another address. Its kubelet, etcd and API server work again when they are configured for it.
func (w *World) Move(name, address string) { w.edit(name, func(m *machine) { m.address = address }) }

// Clone gives the unused machine to the identity of the machine from, as a copy of its disk would.
func (w *World) Clone(from, to string) {
	var copied *inventory.Inventory
	w.edit(from, func(m *machine) {
		var err error
		copied, err = inventory.Read(m.Machine)
		must(w.t, err)
	})
	w.edit(to, func(m *machine) { must(w.t, inventory.Write(m.Machine, copied)) })
}

var (
	ownAddress = regexp.MustCompile(`--(?:node-ip=|advertise-address=|listen-peer-urls=https://)([0-9.]+)`)
	serverURL  = regexp.MustCompile(`server: https://(.*)`)
)

// firstGroup returns what the first group of pattern matches in text, or "".
func firstGroup(pattern *regexp.Regexp, text []byte) string {
	if found := pattern.FindSubmatch(text); found != nil {
		return string(found[1])
	}
	return ""
}

// holdsEndpoint reports whether m balances at a shared address, which is given as HOST:PORT.
func (m *machine) holdsEndpoint(address string) bool {
	shared, _, _ := strings.Cut(address, ":")
	return m.works("haproxy") && m.works("keepalived") && m.sharesAddress(shared)
}

// sharesAddress reports whether m has a keepalived that is configured for a shared address.
func (m *machine) sharesAddress(address string) bool {
	return m.has("keepalived") && bytes.Contains(m.file(components.KeepalivedFile), []byte(" "+address+"/32 "))
}

// findsAPI reports whether the kubelet of m knows a shared address, or the present address of a control plane.
func (w *World) findsAPI(m *machine) bool {
	server := firstGroup(serverURL, m.file(layout.KubeletConf))
	return strings.HasSuffix(server, ".100:6443") || w.at(server) != nil
}
