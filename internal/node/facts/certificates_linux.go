package facts

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	certutil "k8s.io/client-go/util/cert"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
)

// certificates returns the first certificate of each file that has one, as DER, by path.
func certificates(m machine.Machine, paths []string) map[string][]byte {
	found := map[string][]byte{}
	for _, path := range paths {
		if chain, err := ReadCertificates(m.Path(path)); err == nil && len(chain) > 0 {
			found[path] = chain[0].Raw
		}
	}
	return found
}

// ReadCertificates returns the certificates in a PEM file, or the client certificates that a kubeconfig embeds.
// The name of a kubeconfig ends in .conf.
func ReadCertificates(file string) ([]*x509.Certificate, error) {
	if filepath.Ext(file) != ".conf" {
		return certutil.CertsFromFile(file)
	}
	config, err := clientcmd.LoadFromFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read as a kubeconfig", file) // the reason may quote a key
	}
	for _, user := range config.AuthInfos {
		if len(user.ClientCertificateData) > 0 {
			return certutil.ParseCertsPEM(user.ClientCertificateData)
		}
	}
	return nil, nil
}

const renewalTimer = layout.Units + "/" + layout.RenewUnit + ".timer"

// ReportCertificates reads the certificates that the machine's programs use. It changes nothing, and also works on a
// machine that kubeadm made. A file that cannot be read is noted in the report.
func ReportCertificates(ctx context.Context, m machine.Machine, ask node.CertificateRequest) node.CertificateReport {
	r := certificateReader{m, node.CertificateReport{Files: map[string]node.Certificate{}, Unreadable: map[string]string{}}}
	for _, pattern := range []string{layout.PKI + "/*.crt", layout.EtcdPKI + "/*.crt", layout.EtcdKeys + "/*.crt",
		pki.SchedulerDir + "/*.crt", pki.MetricsPath + ".crt", layout.Kubernetes + "/*.conf"} {
		found, err := filepath.Glob(m.Path(pattern))
		r.note(pattern, err)
		for _, file := range found {
			r.add(strings.TrimPrefix(file, m.Root))
		}
	}
	serving := r.addKubelet()
	for _, c := range r.Files {
		delete(r.Files, c.Source) // it is listed as its kubeconfig
		if c.CA && c.Name != "" { // other files may begin with the same CA
			maps.DeleteFunc(r.Files, func(_ string, o node.Certificate) bool { return o.Name == "" && o.Fingerprint == c.Fingerprint })
		}
	}
	r.addRenewal()
	r.addKeyring()
	if ask.Address.IsValid() {
		r.Ports = probeCertificates(ctx, ask.Address, r.Files, serving)
	}
	return r.CertificateReport
}

type certificateReader struct {
	machine machine.Machine
	node.CertificateReport
}

// note records err for path, unless it is nil.
func (r *certificateReader) note(path string, err error) {
	if err != nil {
		r.Unreadable[path] = err.Error()
	}
}

// add reads the first certificate of a PEM file, or the client certificate of a kubeconfig.
func (r *certificateReader) add(path string) {
	source := r.referencedFile(path)
	chain, err := ReadCertificates(r.machine.Path(cmp.Or(source, path)))
	if r.note(path, err); len(chain) == 0 {
		return
	}
	c := describeCertificate(chain[0])
	c.Name, c.Source = cmp.Or(certificateName(path), certificateName(source)), source
	switch {
	case c.Name == "" || c.CA:
	case r.machine.Exists(renewalTimer):
		c.RenewedBy = node.RenewedByTimer
	default:
		c.RenewedBy = node.RenewedByOperator
	}
	r.Files[path] = c
}

// referencedFile returns the certificate file that the kubeconfig at path names, or "" if there is none.
func (r *certificateReader) referencedFile(path string) string {
	if filepath.Ext(path) != ".conf" {
		return ""
	}
	config, err := clientcmd.LoadFromFile(r.machine.Path(path))
	if err != nil {
		return "" // ReadCertificates reports it
	}
	for _, user := range config.AuthInfos {
		if file := user.ClientCertificate; filepath.IsAbs(file) {
			return file
		} else if file != "" {
			return filepath.Join(filepath.Dir(path), file)
		}
	}
	return ""
}

// addKubelet reads the files that the kubelet's configuration selects. Others may be left over from a time with other
// settings. It returns the path of the serving certificate, or "" if the kubelet makes its own.
func (r *certificateReader) addKubelet() (serving string) {
	var config struct {
		TLSCertFile        string `json:"tlsCertFile"`
		RotateCertificates bool   `json:"rotateCertificates"`
		ServerTLSBootstrap bool   `json:"serverTLSBootstrap"`
	}
	if text := r.readOptional(layout.KubeletConfig); yaml.Unmarshal(text, &config) != nil {
		r.note(layout.KubeletConfig, errors.New("it is not a KubeletConfiguration")) // the reason may quote a secret
	}
	// A kubelet that rotates uses the certificate of its kubeconfig only until it has one of its own.
	client := layout.KubeletConf
	if config.RotateCertificates && r.Files[client].Source != pki.KubeletClientCurrent && r.machine.Exists(pki.KubeletClientCurrent) {
		delete(r.Files, client)
		client = pki.KubeletClientCurrent
		r.add(client)
	}
	r.setKubelet(client, pki.Kubelet, config.RotateCertificates)

	serving = config.TLSCertFile
	if config.ServerTLSBootstrap && r.machine.Exists(pki.KubeletServerCurrent) {
		serving = pki.KubeletServerCurrent
	}
	if serving != "" {
		r.add(serving)
		r.setKubelet(serving, pki.KubeletServing, config.ServerTLSBootstrap)
	}
	return serving
}

func (r *certificateReader) setKubelet(path, name string, rotates bool) {
	if c, found := r.Files[path]; found {
		if c.Name = name; rotates {
			c.RenewedBy = node.RenewedByKubelet
		}
		r.Files[path] = c
	}
}

func (r *certificateReader) addRenewal() {
	if text := r.readOptional(node.RenewalFile); text != nil {
		r.note(node.RenewalFile, json.Unmarshal(text, &r.Renewal))
	}
}

func (r *certificateReader) addKeyring() {
	text := r.readOptional(pki.KeyringPath)
	if text == nil {
		return
	}
	set, err := pki.FromKeyring(text)
	if r.note(pki.KeyringPath, err); err != nil {
		return
	}
	rotation := set.Rotation()
	r.Keyring = &node.KeyringState{Serial: set.Serial(), Phase: string(rotation.Phase), Since: rotation.Since}
	for _, key := range rotation.Keys {
		r.Keyring.Keys = append(r.Keyring.Keys, string(key))
	}
	for _, old := range set.Retired() {
		r.Keyring.Retired = append(r.Keyring.Retired, node.RetiredKey{Key: string(old.Key), At: old.At})
	}
	for _, a := range pki.Authorities() {
		if bundle, err := certutil.ParseCertsPEM(set.TrustBundle(a.Name)); err == nil && len(bundle) > 1 {
			c := describeCertificate(bundle[1])
			c.Name = string(a.Key())
			r.Keyring.Standby = append(r.Keyring.Standby, c)
		}
	}
}

// readOptional returns the content of a file, or nil if it is missing or cannot be read.
func (r *certificateReader) readOptional(path string) []byte {
	text, err := os.ReadFile(r.machine.Path(path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.note(path, err)
		return nil
	}
	return text
}

// certificateName returns the [node.Certificate.Name] of the file at path.
func certificateName(path string) string {
	if name, copied := strings.CutPrefix(path, layout.EtcdKeys+"/"); copied {
		path = layout.EtcdPKI + "/" + name
	}
	for _, a := range pki.Authorities() {
		if path == a.Path+".crt" {
			return string(a.Key())
		}
	}
	for _, l := range pki.Leaves() {
		if len(l.Roles) > 0 && (path == l.Path+".crt" || path == layout.Kubernetes+"/"+l.Name+".conf") {
			return l.Name
		}
	}
	return ""
}

func describeCertificate(cert *x509.Certificate) node.Certificate {
	sum := sha256.Sum256(cert.Raw)
	c := node.Certificate{
		CA: cert.IsCA, Subject: cert.Subject.String(), Issuer: cert.Issuer.String(), SANs: cert.DNSNames,
		Fingerprint: hex.EncodeToString(sum[:]), NotBefore: cert.NotBefore, NotAfter: cert.NotAfter,
	}
	for _, ip := range cert.IPAddresses {
		c.SANs = append(c.SANs, ip.String())
	}
	return c
}

// handshakeTimeout limits the wait for one port.
const handshakeTimeout = 3 * time.Second

// probeCertificates connects to each TLS port at address whose certificate is among files. kubelet is the path of the
// kubelet's serving certificate.
func probeCertificates(
	ctx context.Context, address netip.Addr, files map[string]node.Certificate, kubelet string,
) (ports []node.ServedCertificate) {
	add := func(port uint16, candidates ...string) {
		for _, file := range candidates {
			if _, found := files[file]; found {
				ports = append(ports, node.ServedCertificate{Port: port, File: file})
				return
			}
		}
	}
	add(layout.APIServerPort, layout.PKI+"/apiserver.crt")
	add(layout.EtcdClientPort, layout.EtcdKeys+"/server.crt", layout.EtcdPKI+"/server.crt") // kubeadm has no copies
	add(layout.EtcdPeerPort, layout.EtcdKeys+"/peer.crt", layout.EtcdPKI+"/peer.crt")
	add(layout.EtcdMetricsPort, pki.MetricsPath+".crt")
	add(layout.KubeletPort, kubelet)
	var all sync.WaitGroup
	for i := range ports {
		all.Go(func() {
			defer exit.OnPanic()
			var err error
			if ports[i].Certificate, err = fetchCertificate(ctx, netip.AddrPortFrom(address, ports[i].Port)); err != nil {
				ports[i].Error = err.Error()
			}
		})
	}
	all.Wait()
	return ports
}

// fetchCertificate returns the certificate that a TLS server shows, valid or not.
func fetchCertificate(ctx context.Context, server netip.AddrPort) (shown *node.Certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, //nolint:gosec // only the certificate is read, and nothing is sent
		VerifyConnection: func(s tls.ConnectionState) error {
			shown = new(describeCertificate(s.PeerCertificates[0]))
			return nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", server.String())
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	if shown != nil { // etcd ends the handshake afterwards, because it wants a client certificate
		return shown, nil
	}
	return nil, err
}
