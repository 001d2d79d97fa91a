package templates

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/needtest"
)

// The answers of an API server to /readyz.
const (
	ready    = "ok"
	unready  = "[-]etcd-readiness failed"
	stopping = "[-]shutdown failed"
	loading  = "[-]informer-sync failed"
	refusing = "forbidden" // it has not read its roles yet
	slow     = ""          // none
	busy     = "busy"      // ready and unready in turn, and always unready for the slow check
	late     = "late"      // ready, but after the timeout of the first check
)

func TestUnreadyServerKeepsItsSessions(t *testing.T) {
	for name, answer := range map[string]string{"unready": unready, "stopping": stopping, "slow": slow} {
		t.Run(name, func(t *testing.T) {
			b := startBalancer(t, time.Hour)
			sessions := b.awaitOffered("a", "b", "c")
			b.set(answer, "a")
			b.awaitOffered("b", "c")
			b.requireOpen(sessions, "a", "b", "c")
			b.set(ready, "a")
			b.awaitOffered("a", "b", "c")
		})
	}
}

func TestSessionsEndAfterTheGracePeriod(t *testing.T) {
	b := startBalancer(t, time.Second)
	sessions := b.awaitOffered("a", "b", "c")
	b.set(stopping, "b")
	b.set(unready, "a")
	b.awaitCut(sessions["a"])
	b.requireOpen(sessions, "b", "c")
}

func TestBusyServerKeepsItsSessions(t *testing.T) {
	b := startBalancer(t, 6*time.Second)
	sessions := b.awaitOffered("a", "b", "c")
	b.set(unready, "a", "b")
	b.awaitOffered("c")
	b.set(busy, "a")
	b.awaitCut(sessions["b"])
	b.requireOpen(sessions, "a", "c")
	b.awaitOffered("c")
}

func TestLateServerKeepsItsSessions(t *testing.T) {
	b := startBalancer(t, time.Second)
	sessions := b.awaitOffered("a", "b", "c")
	b.set(late, "a")
	b.set(slow, "b")
	b.awaitOffered("c")
	b.awaitCut(sessions["b"])
	b.requireOpen(sessions, "a", "c")
}

func TestDeadServerGetsNoGracePeriod(t *testing.T) {
	b := startBalancer(t, time.Hour)
	sessions := b.awaitOffered("a", "b", "c")
	b.servers["a"].listener.Close() // its sessions stay open, as they do after a power cut
	b.awaitCut(sessions["a"])
	b.requireOpen(sessions, "b", "c")
}

func TestStoppingServerFinishesItsRequests(t *testing.T) {
	for name, reuse := range map[string]bool{"control plane": false, "worker": true} {
		t.Run(name, func(t *testing.T) {
			b := startBalancerWith(t, time.Hour, reuse)
			sessions := b.awaitOffered("a", "b", "c")
			b.set(stopping, "a", "b")
			b.awaitOffered("c")
			b.set(ready, "b") // it is back, so its next end is a death
			b.awaitOffered("b", "c")
			b.servers["a"].listener.Close()
			b.servers["b"].listener.Close()
			b.awaitCut(sessions["b"])
			b.requireOpen(sessions, "a", "c")
		})
	}
}

func TestAllServersAreUnready(t *testing.T) {
	const grace = 3 * time.Second
	b := startBalancer(t, grace)
	before := b.awaitOffered("a", "b", "c")
	b.set(unready, "a", "b", "c")
	time.Sleep(2 * grace)
	b.requireOpen(before, "a", "b", "c")
	during := b.awaitOffered("a", "b", "c")
	b.awaitHealth(http.StatusOK)

	b.set(ready, "a")
	b.awaitCut(before["b"])
	b.awaitCut(during["b"])
	b.requireOpen(during, "a")
}

func TestStartingServersGetNoClients(t *testing.T) {
	for name, isWorker := range map[string]bool{"control plane": false, "worker": true} {
		t.Run(name, func(t *testing.T) {
			b := startBalancerWith(t, time.Hour, isWorker)
			b.set(unready, "a")
			b.set(loading, "b")
			b.set(refusing, "c")
			time.Sleep(3 * time.Second) // until none is ready
			b.awaitOffered("a")
			b.awaitHealth(http.StatusOK)
		})
	}
}

func TestIsolatedBalancerGivesUpTheAddress(t *testing.T) {
	b := startBalancer(t, time.Hour)
	sessions := b.awaitOffered("a", "b", "c")
	for _, name := range []string{"b", "c"} {
		b.servers[name].listener.Close()
		b.awaitCut(sessions[name])
	}
	b.awaitHealth(http.StatusOK)
	b.set(unready, "a")
	b.awaitHealth(http.StatusServiceUnavailable)
}

func TestBalancerOfAnotherClusterGivesUpTheAddress(t *testing.T) {
	b := startBalancer(t, time.Hour)
	own := b.certificate.Load()
	b.issueCertificate()
	b.awaitHealth(http.StatusServiceUnavailable)
	b.set(unready, "a", "b", "c")
	b.certificate.Store(own)
	b.awaitHealth(http.StatusOK)
}

func TestChecksOfWorkersShareConnections(t *testing.T) {
	b := startBalancerWith(t, time.Hour, true)
	a, before := b.servers["a"], b.handshakes.Load()
	asked := a.asked.Load()
	b.await("there were 15 checks", func() bool { return a.asked.Load() >= asked+15 })
	if more := b.handshakes.Load() - before; more > int64(2*len(b.servers)) { // each of the two checks may need a connection
		t.Errorf("45 checks have made %d handshakes", more)
	}
}

func TestWorkerFollowsItsServers(t *testing.T) {
	b := startBalancerWith(t, time.Second, true)
	sessions := b.awaitOffered("a", "b", "c")
	b.set(stopping, "a")
	b.set(late, "b")
	b.awaitOffered("c")
	b.set(slow, "a")
	b.awaitCut(sessions["a"])
	b.requireOpen(sessions, "b", "c")
	b.set(ready, "a", "b")
	b.awaitOffered("a", "b", "c")
}

func TestWorkerDropsDeadServerDespiteItsOpenConnection(t *testing.T) {
	b := startBalancerWith(t, time.Hour, true)
	sessions := b.awaitOffered("a", "b", "c")
	b.servers["a"].listener.Close()
	b.awaitCut(sessions["a"])
	b.requireOpen(sessions, "b", "c")
}

// apiServer answers /readyz as the test says, and all other requests with its name.
type apiServer struct {
	Name, Address string
	listener      net.Listener
	readyz        atomic.Value
	checks        atomic.Int64 // counts the checks while the server is busy
	asked         atomic.Int64 // counts all requests
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.asked.Add(1)
	switch answer := s.readyz.Load().(string); {
	case r.URL.Path != "/readyz":
		fmt.Fprint(w, s.Name)
	case answer == refusing:
		http.Error(w, answer, http.StatusForbidden)
	case answer == slow:
		<-r.Context().Done()
	case answer == late:
		time.Sleep(2200 * time.Millisecond)
	case answer == ready, answer == busy && r.URL.RawQuery != "slow" && s.checks.Add(1)%2 == 1:
		fmt.Fprint(w, answer)
	default:
		http.Error(w, answer, http.StatusInternalServerError)
	}
}

// balancer is a real HAProxy in front of the servers a, b and c.
type balancer struct {
	t                *testing.T
	servers          map[string]*apiServer
	endpoint, health *net.TCPListener
	certificate      atomic.Pointer[tls.Certificate] // of all servers
	handshakes       atomic.Int64
}

func startBalancer(t *testing.T, grace time.Duration) *balancer {
	return startBalancerWith(t, grace, false)
}

// startBalancerWith is like [startBalancer]. reuse is set for a worker's balancer.
func startBalancerWith(t *testing.T, grace time.Duration, reuse bool) *balancer {
	program, dir := needtest.Program(t, "/usr/sbin/haproxy", "haproxy"), t.TempDir()
	t.Parallel()
	b := &balancer{t: t, servers: map[string]*apiServer{}}
	chain := b.issueCertificate()
	config := &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			b.handshakes.Add(1)
			return b.certificate.Load(), nil
		},
		SessionTicketsDisabled: true,
	}
	for _, name := range []string{"a", "b", "c"} {
		s := &apiServer{Name: name, listener: b.listen()}
		s.Address, b.servers[name] = s.listener.Addr().String(), s
		s.readyz.Store(ready)
		server := &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0)}
		go server.Serve(tls.NewListener(s.listener, config))
		t.Cleanup(func() { server.Close() })
	}
	ca, script := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "haproxy-sessions.lua")
	b.check(os.WriteFile(ca, chain, 0o600))
	b.endpoint, b.health = b.listen(), b.listen()
	var probes *netip.AddrPort
	if reuse {
		probes = new(b.health.Addr().(*net.TCPAddr).AddrPort())
	}
	for _, name := range []string{"haproxy.cfg", filepath.Base(script)} {
		text, err := Render(name, map[string]any{
			"Servers": b.servers, "Majority": 2, "Interval": "1s", "DownInterval": "1s", "Grace": grace, "CA": ca, "Script": script,
			"ConnectTimeout": 250 * time.Millisecond, "SlowCheck": 4 * time.Second, "Reuse": probes, "Bind": "fd@3", "Health": "fd@4",
		})
		b.check(err)
		text = slowURI.ReplaceAll(text, []byte("${1}slow"))
		b.check(os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	cmd := exec.CommandContext(t.Context(), program, "-db", "-f", filepath.Join(dir, "haproxy.cfg"))
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	for _, l := range []*net.TCPListener{b.endpoint, b.health} {
		file, err := l.File()
		b.check(err)
		defer file.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	}
	b.check(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	time.Sleep(2 * time.Second)          // until a server's first check, one failure marks it as down
	return b
}

// slowURI finds the query of the slow check. The test changes it, so that a server can tell the two checks apart.
var slowURI = regexp.MustCompile(`(?s)(backend slow_checks.*/readyz\?)exclude=etcd`)

// issueCertificate gives the servers a certificate from a new CA, and returns both in PEM.
func (b *balancer) issueCertificate() []byte {
	chain, key, err := cert.GenerateSelfSignedCertKey("kubernetes", nil, nil)
	b.check(err)
	pair, err := tls.X509KeyPair(chain, key)
	b.check(err)
	b.certificate.Store(&pair)
	return chain
}

func (b *balancer) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *balancer) listen() *net.TCPListener {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // it supports no socket filters
	l, err := config.Listen(b.t.Context(), "tcp", "127.0.0.1:0")
	b.check(err)
	b.t.Cleanup(func() { l.Close() })
	return l.(*net.TCPListener)
}

func (b *balancer) set(answer string, names ...string) {
	for _, name := range names {
		b.servers[name].readyz.Store(answer)
	}
}

func (b *balancer) await(what string, holds func() bool) {
	b.t.Helper()
	for start := time.Now(); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			b.t.Fatal("waited in vain until ", what)
		}
	}
}

// awaitOffered waits until new connections go to exactly these servers, and returns a session with each.
func (b *balancer) awaitOffered(names ...string) (sessions map[string]net.Conn) {
	b.t.Helper()
	b.await(fmt.Sprint("new connections go to ", names), func() bool {
		sessions = map[string]net.Conn{}
		for range 9 {
			raw, err := net.Dial("tcp", b.endpoint.Addr().String())
			b.check(err)
			b.t.Cleanup(func() { raw.Close() })
			conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
			name, err := askName(conn)
			b.check(err)
			sessions[name] = conn
		}
		return slices.Equal(slices.Sorted(maps.Keys(sessions)), names)
	})
	return sessions
}

func (b *balancer) awaitCut(session net.Conn) {
	b.t.Helper()
	b.await("the session is cut", func() bool { _, err := askName(session); return err != nil })
}

func (b *balancer) awaitHealth(code int) {
	b.t.Helper()
	b.await(fmt.Sprint("/healthz answers ", code), func() bool {
		answer, err := http.Get("http://" + b.health.Addr().String() + "/healthz")
		b.check(err)
		defer answer.Body.Close()
		return answer.StatusCode == code
	})
}

// requireOpen gives the script time for several rounds, and then uses the sessions with the named servers.
func (b *balancer) requireOpen(sessions map[string]net.Conn, names ...string) {
	b.t.Helper()
	time.Sleep(time.Second)
	for _, name := range names {
		if _, err := askName(sessions[name]); err != nil {
			b.t.Errorf("the session with %s has ended: %v", name, err)
		}
	}
}

func askName(session net.Conn) (string, error) {
	if err := session.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(session, "GET / HTTP/1.1\r\nHost: kubernetes\r\n\r\n"); err != nil {
		return "", err
	}
	answer, err := http.ReadResponse(bufio.NewReader(session), nil)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	var name strings.Builder
	_, err = io.Copy(&name, answer.Body)
	return name.String(), err
}
