// Package apiaccess enforces the access list on a control plane. It keeps the machine's copy of the list, exchanges it
// with the other control planes through etcd, and writes the API server's files from it.
package apiaccess

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

const caPath = layout.PKI + "/ca"

// ReadKeys returns the keys that authenticate the list on this machine.
func ReadKeys(m machine.Machine) (access.Keys, error) {
	caKey, err := os.ReadFile(m.Path(caPath + ".key"))
	keyring, keyringErr := os.ReadFile(m.Path(pki.KeyringPath))
	if err := errors.Join(err, machine.Ignore(fs.ErrNotExist, keyringErr)); err != nil {
		return access.Keys{}, err
	}
	keys, err := pki.AccessKeysOf(keyring, caKey)
	if err != nil {
		return keys, fmt.Errorf("%s: %w", pki.KeyringPath, err)
	}
	return keys, nil
}

// Decode is [access.Decode] with the machine's keys.
func Decode(m machine.Machine, text []byte) (access.List, error) {
	keys, err := ReadKeys(m)
	if err != nil {
		return access.List{}, err
	}
	return access.Decode(text, keys)
}

// Read returns the machine's list. A file that is missing, empty or damaged is an error, because the empty list would
// give access back.
func Read(m machine.Machine) (access.List, error) {
	keys, err := ReadKeys(m)
	if err != nil {
		return access.List{}, err
	}
	return readList(m, keys)
}

func readList(m machine.Machine, keys access.Keys) (access.List, error) {
	text, err := os.ReadFile(m.Path(access.ListPath))
	if err != nil {
		return access.List{}, err
	}
	list, err := access.Decode(text, keys)
	if err == nil && len(text) == 0 {
		err = errors.New("the file is empty")
	}
	if err != nil {
		return access.List{}, fmt.Errorf("%s: %w", access.ListPath, err)
	}
	return list, nil
}

// Store merges a copy of the list into the machine's. It replaces a list that cannot be read. The error is
// [access.ErrOtherCA] if the machine lacks the keys of the copy.
func Store(m machine.Machine, text []byte) error {
	return withLock(m, func() error {
		keys, err := ReadKeys(m) // only once, because a rotation may begin meanwhile
		if err != nil {
			return err
		}
		more, err := access.Decode(text, keys)
		if err != nil {
			return fmt.Errorf("%w. If a rotation was interrupted, run `slipway certs rotate` again", err)
		}
		list, _ := readList(m, keys) // more comes from the other copies, which are all that is left then
		return write(m, access.ListPath, 0o600, list.Merge(more, time.Now()).Encode(keys))
	})
}

// Enforce writes the API server's files from the machine's list. The API server reads them again at once.
// Enforce is idempotent.
func Enforce(m machine.Machine) error {
	return withLock(m, func() error {
		list, err := Read(m)
		if err != nil {
			return err
		}
		if err := writeClientCAs(m, list); err != nil {
			return err
		}
		return writeAuthorization(m, list)
	})
}

// Update calls [Store], [Enforce] and [ReissueAdmin]. It does not wait for the lock of the machine, so a revocation
// works during any other operation.
func Update(m machine.Machine, text []byte) error {
	if err := Store(m, text); err != nil {
		return err
	}
	return repair(m)
}

// repair calls [Enforce] and [ReissueAdmin].
func repair(m machine.Machine) error {
	if err := Enforce(m); err != nil {
		return err
	}
	return ReissueAdmin(m)
}

func writeClientCAs(m machine.Machine, list access.List) error {
	ca, err := os.ReadFile(m.Path(caPath + ".crt"))
	if err != nil {
		return err
	}
	return write(m, access.ClientCAPath, 0o644, list.ClientCAs(ca))
}

func writeAuthorization(m machine.Machine, list access.List) error {
	if _, err := ensureWebhook(m); err != nil { // first, because the configuration names its file
		return err
	}
	authorizers, err := os.ReadFile(m.Path(access.AuthorizersPath))
	if err != nil {
		return err
	}
	text, err := list.Authorization(authorizers)
	if err != nil {
		return err
	}
	return write(m, access.AuthorizationPath, 0o600, text)
}

// ReissueAdmin gives admin.conf a new key and certificate if the machine's list has another name for it. It does
// nothing if the file is missing.
func ReissueAdmin(m machine.Machine) error {
	return withLock(m, func() error {
		list, err := Read(m)
		if err != nil || !list.MayRenameAdmin() {
			return err
		}
		text, err := os.ReadFile(m.Path(layout.AdminConf))
		if err != nil {
			return machine.Ignore(fs.ErrNotExist, err)
		}
		ca, err := readPair(m, caPath)
		if err != nil {
			return err
		}
		if text, err = pki.ReissueAdminKubeconfig(text, list.AdminName(), ca, time.Now()); err != nil {
			return fmt.Errorf("issue %s again: %w", layout.AdminConf, err)
		}
		if text == nil {
			return nil
		}
		return write(m, layout.AdminConf, 0o600, text)
	})
}

// HasReissuedAdmin reports whether admin.conf differs from wanted only by [ReissueAdmin].
func HasReissuedAdmin(m machine.Machine, wanted []byte) bool {
	list, err := Read(m)
	found, confErr := os.ReadFile(m.Path(layout.AdminConf))
	ca, caErr := os.ReadFile(m.Path(caPath + ".crt"))
	return errors.Join(err, confErr, caErr) == nil && list.MayRenameAdmin() &&
		pki.IsReissueOf(found, wanted, list.AdminName(), ca, time.Now())
}

// GeneratedPaths returns the paths of the files that [Enforce] writes.
func GeneratedPaths() []string {
	return []string{access.ClientCAPath, access.AuthorizationPath, access.WebhookPath, webhookKeyPath}
}

// readPair reads the files path.crt and path.key.
func readPair(m machine.Machine, path string) (pki.KeyPair, error) {
	cert, err := os.ReadFile(m.Path(path + ".crt"))
	key, keyErr := os.ReadFile(m.Path(path + ".key"))
	return pki.KeyPair{Cert: cert, Key: key}, errors.Join(err, keyErr)
}

// write replaces the file at path in one step, unless it has that content and mode.
func write(m machine.Machine, path string, mode fs.FileMode, content []byte) error {
	path = m.Path(path)
	info, statErr := os.Lstat(path)
	if found, err := os.ReadFile(path); err == nil && statErr == nil && info.Mode() == mode && bytes.Equal(found, content) {
		return nil
	}
	return files.Replace(path, uint32(mode), os.Getuid(), func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// withLock calls do while no other process changes the list or the files that are written from it. The lock is on the
// CA's key, which other users cannot open.
func withLock(m machine.Machine, do func() error) error {
	file, err := os.Open(m.Path(caPath + ".key"))
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", file.Name(), err)
	}
	return do()
}

// etcdKey holds the list in etcd. It is outside of /registry, so no right in the API is enough to write it.
const etcdKey = "/slipway/access"

const (
	// pollInterval is the time between two comparisons with etcd. A revocation needs two to reach all control planes.
	pollInterval = 500 * time.Millisecond
	// connectInterval is the time between two attempts to reach etcd. It is short, because a control plane that was off
	// must have the list before its API server serves.
	connectInterval = 200 * time.Millisecond
	// repairInterval is how soon a file is written again after another program has changed it.
	repairInterval = 10 * time.Second
)

// Follow runs the access service until ctx ends. It keeps the machine's list and that in etcd equal to their union,
// enforces the list, and serves the webhook that denies. It sends failures to m.Sink as warnings, and tries again.
func Follow(ctx context.Context, m machine.Machine) {
	go func() {
		defer exit.OnPanic()
		m.Repeat(ctx, repairInterval, 0, func() error { return serveWebhook(ctx, m) })
	}()
	go func() {
		defer exit.OnPanic()
		m.Repeat(ctx, repairInterval, 0, func() error { return repair(m) })
	}()
	m.Repeat(ctx, connectInterval, 0, func() error { return followEtcd(ctx, m) })
}

// ConnectEtcd returns a client of the machine's own member. It does not wait for the connection.
func ConnectEtcd(m machine.Machine) (*etcd.Client, error) {
	ca, err := os.ReadFile(m.Path(layout.EtcdPKI, "ca.crt"))
	pair, pairErr := readPair(m, layout.EtcdPKI+"/healthcheck-client")
	if err := errors.Join(err, pairErr); err != nil {
		return nil, err
	}
	return etcd.Connect(etcd.Access{
		Endpoint: "https://" + layout.Loopback(layout.EtcdClientPort), CA: ca, Cert: pair.Cert, Key: pair.Key,
	})
}

// followEtcd connects to the local member, and calls [exchange] for each change until ctx ends or a request fails.
func followEtcd(ctx context.Context, m machine.Machine) error {
	client, err := ConnectEtcd(m)
	if err != nil {
		return err
	}
	defer client.Close()
	var lastShared, lastOwn []byte
	var lastExchange time.Time
	return client.Poll(ctx, etcdKey, pollInterval, func(shared []byte) error {
		own, _ := os.ReadFile(m.Path(access.ListPath)) // exchange reports why
		// Unchanged lists are merged again, too: a clock that was ahead may have dropped entries.
		if own != nil && bytes.Equal(own, lastOwn) && bytes.Equal(shared, lastShared) &&
			time.Since(lastExchange) < repairInterval {
			return nil
		}
		lastShared, lastOwn, lastExchange = shared, own, time.Now()
		missing, err := exchange(m, shared)
		if missing != nil {
			// This may overwrite what another control plane has just added. That one then adds it again.
			err = errors.Join(err, client.Put(ctx, etcdKey, missing))
			lastOwn = nil
		}
		return err
	})
}

// exchange merges shared, the list in etcd, into the machine's. It returns what etcd must hold instead, or nil if etcd
// lacks nothing. Only a list of the newest CA counts, because a thief of the old keys can write to etcd until a rotation
// ends. Anything else in etcd is replaced.
func exchange(m machine.Machine, shared []byte) ([]byte, error) {
	keys, err := ReadKeys(m)
	if err != nil {
		return nil, err
	}
	theirs, invalid := access.Decode(shared, access.Keys{Newest: keys.Newest})
	var failed error
	if shared != nil && invalid == nil {
		failed = Update(m, shared)
	}
	own, err := readList(m, keys)
	if err != nil || invalid == nil && theirs.Covers(own, time.Now()) {
		return nil, errors.Join(failed, err)
	}
	return own.Merge(theirs, time.Now()).Encode(keys), failed
}

// webhookKeyPath holds the webhook's certificate and key. The certificate signs itself and does not expire: only this
// machine's API server trusts it. Without TLS, a local user could take the port and allow the denied requests.
const webhookKeyPath = layout.PKI + "/access-webhook.key"

// maxReviewSize limits a request to the webhook, in bytes.
const maxReviewSize = 1 << 20

// ensureWebhook returns the webhook's certificate. It creates one if needed, and writes the API server's kubeconfig for
// it. The caller must hold the lock of [withLock].
func ensureWebhook(m machine.Machine) (tls.Certificate, error) {
	text, _ := os.ReadFile(m.Path(webhookKeyPath)) // one that cannot be read is made again
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		if text, err = newWebhookKey(); err != nil {
			return pair, err
		}
		if pair, err = tls.X509KeyPair(text, text); err != nil {
			return pair, err
		}
	}
	if err := write(m, webhookKeyPath, 0o600, text); err != nil {
		return pair, err
	}
	kubeconfig, err := clientcmd.Write(api.Config{
		Clusters: map[string]*api.Cluster{"access": {
			Server: "https://" + layout.Loopback(layout.AccessWebhookPort), CertificateAuthorityData: encodeCertificate(pair.Leaf.Raw),
		}},
		Contexts: map[string]*api.Context{"access": {Cluster: "access"}}, CurrentContext: "access",
	})
	if err != nil {
		return pair, err
	}
	return pair, write(m, access.WebhookPath, 0o600, kubeconfig)
}

// newWebhookKey returns a self-signed certificate for loopback and its key, in PEM.
func newWebhookKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "slipway:access"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280, 4.1.2.5
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := keyutil.MarshalPrivateKeyToPEM(key)
	return slices.Concat(encodeCertificate(der), private), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// serveWebhook serves [deny] on loopback until ctx ends or the port fails.
func serveWebhook(ctx context.Context, m machine.Machine) error {
	var pair tls.Certificate
	if err := withLock(m, func() (err error) {
		pair, err = ensureWebhook(m)
		return err
	}); err != nil {
		return err
	}
	server := &http.Server{
		Addr: layout.Loopback(layout.AccessWebhookPort), Handler: http.HandlerFunc(deny), ReadTimeout: 10 * time.Second,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13},
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // a request that is cut off is denied, too
	return server.ListenAndServeTLS("", "")
}

// deny answers every SubjectAccessReview with a denial. The API server sends only those of revoked certificates.
func deny(w http.ResponseWriter, r *http.Request) {
	var review authorizationv1.SubjectAccessReview
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxReviewSize)).Decode(&review); err != nil {
		http.Error(w, "expected a SubjectAccessReview", http.StatusBadRequest)
		return
	}
	review.Status = authorizationv1.SubjectAccessReviewStatus{Denied: true, Reason: access.Reason}
	if name, isNode := strings.CutPrefix(review.Spec.User, access.NodePrefix); isNode {
		review.Status.Reason += ", with all others of this node's name. An administrator can allow the name again: " + // not a message of slipway: the API server sends it
			"slipway certs revoke --undo node/" + name
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(review) // without an answer, the API server denies by itself
}
