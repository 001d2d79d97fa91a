package relay

import (
	"crypto/subtle"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

// ServeRequest asks a machine to run a relay server for its blobs or its slipway binary.
type ServeRequest struct {
	Keys    Keys       `json:"keys"`
	Address netip.Addr `json:"address"` // to listen on
	Program bool       `json:"program"` // serve the slipway binary, without TLS, instead of blobs
	// Peers are the addresses of the cluster's machines. Other hosts cannot use up their connections.
	Peers []netip.Addr `json:"peers"`
}

// Serve reads a [ServeRequest] from in, starts a relay server, and prints its port to out. It serves until in ends, so
// it never outlives the operator's connection.
func Serve(in io.Reader, out io.Writer, blobs blob.Store) error {
	var o ServeRequest
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return err
	}
	config, err := o.Keys.config()
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", netip.AddrPortFrom(o.Address, Port).String())
	if errors.Is(err, syscall.EADDRINUSE) {
		l, err = net.Listen("tcp", netip.AddrPortFrom(o.Address, 0).String())
	}
	if err != nil {
		return err
	}
	defer l.Close()
	answer := func(conn net.Conn) error {
		if o.Program {
			return sendProgram(conn, o.Keys.Token)
		}
		return sendBlobs(tls.Server(conn, config), blobs)
	}
	go func() {
		defer exit.OnPanic()
		accept(l, newQuotas(o.Peers), answer)
	}()
	if _, err := fmt.Fprintln(out, l.Addr().(*net.TCPAddr).Port); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// accept answers connections until l is closed. It closes those beyond their quota at once, so that they never fill the
// listener's queue.
func accept(l net.Listener, q quotas, answer func(net.Conn) error) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		release, ok := q.acquire(conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
		if !ok {
			conn.Close()
			continue
		}
		go func(conn net.Conn) {
			defer exit.OnPanic()
			defer release()
			defer conn.Close()
			if conn.SetReadDeadline(time.Now().Add(stallTimeout)) == nil {
				_ = answer(conn) // the receiver reports what it did not get
			}
		}(conn)
	}
}

func sendProgram(conn net.Conn, token string) error {
	said := make([]byte, len(token))
	if _, err := io.ReadFull(conn, said); err != nil || subtle.ConstantTimeCompare(said, []byte(token)) != 1 {
		return errors.New("wrong token")
	}
	self, err := os.Open("/proc/self/exe")
	if err != nil {
		return err
	}
	defer self.Close()
	_, err = io.Copy(conn, self)
	return err
}

// sendBlobs answers a list of blobs with their bytes, one after the other.
func sendBlobs(conn net.Conn, blobs blob.Store) error {
	var wanted []node.Blob
	if err := json.NewDecoder(io.LimitReader(conn, chunk)).Decode(&wanted); err != nil {
		return err
	}
	for _, b := range wanted {
		r, err := blobs.Open(b.Digest)
		if err != nil {
			return err
		}
		_, err = io.Copy(conn, r)
		if err = errors.Join(err, r.Close()); err != nil {
			return err
		}
	}
	return nil
}
