package verify

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"strconv"

	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// ErrNoPrograms means that this machine has no etcd and API server that can read the archive.
var ErrNoPrograms = errors.New("there are no programs to read the backup with")

// Query names the archive that [Serve] serves, and supplies the key for Secrets.
type Query struct {
	Sum        string `json:"sum"`        // checksum that the archive must have; "" for any
	Encryption []byte `json:"encryption"` // the API server's encryption configuration; nil for the keys in Options
	// These are only for [ServeUpload].
	Size       int64  `json:"size"`       // of the archive, in bytes
	Identities []byte `json:"identities"` // age identities, one per line, that open the archive; optional
}

// Server is how to reach a temporary API server, on the loopback address of its machine. Its token reads every Secret.
type Server struct {
	Port     int    `json:"port"`
	Token    string `json:"token"`
	CA       []byte `json:"ca"`
	Revision int64  `json:"revision"` // of the archive; later ones have the server's own writes
}

func (s Server) url() string { return "https://127.0.0.1:" + strconv.Itoa(s.Port) }

// Connect returns a reader of the archive's objects. dial connects from the server's machine; nil means from this one.
func (s Server) Connect(dial func(ctx context.Context, network, address string) (net.Conn, error)) (kube.Store, error) {
	client, err := kube.ConnectWithConfig(&rest.Config{
		Host: s.url(), BearerToken: s.Token, QPS: -1, Timeout: startTimeout,
		TLSClientConfig: rest.TLSClientConfig{CAData: s.CA}, Dial: dial, DisableCompression: dial == nil,
	})
	return kube.Store{Client: client, Revision: strconv.FormatInt(s.Revision, 10)}, err
}

// Serve restores the archive into a temporary etcd and API server, which run until use returns. The caller must decide
// first whether to trust the archive.
func Serve(ctx context.Context, o Options, q Query, use func(Server) error) error {
	r := &run{Options: o, sum: q.Sum, use: use}
	if q.Encryption != nil {
		r.keys = map[string][]byte{pki.EncryptionPath: q.Encryption}
	}
	_, err := r.prove(ctx)
	return err
}

// ServeUpload is like [Serve], but runs on a control plane with the installed programs. in begins with the archive. It
// prints the [Server] as JSON to out, and serves until in ends.
func ServeUpload(ctx context.Context, q Query, in io.Reader, out io.Writer) (err error) {
	dir, err := scratch.New(layout.Home, "read-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if err := dir.Receive("archive", io.LimitReader(in, q.Size)); err != nil {
		return err
	}
	o := Options{Path: dir.Path("archive"), Programs: layout.FindPrograms(""), Temp: layout.Home, Quota: config.MaxEtcdQuota}
	if q.Identities != nil {
		if o.Identities, err = archive.ParseIdentities(q.Identities); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer exit.OnPanic()
		defer cancel()
		_, _ = io.Copy(io.Discard, in) // any end counts
	}()
	err = Serve(ctx, o, q, func(s Server) error {
		if err := json.NewEncoder(out).Encode(s); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
