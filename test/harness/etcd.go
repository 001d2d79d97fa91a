package harness

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// OwnMember tells every etcdctl of a shell to ask the machine's own member.
const OwnMember = "export ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt " +
	"ETCDCTL_CERT=/etc/kubernetes/pki/etcd/healthcheck-client.crt ETCDCTL_KEY=/etc/kubernetes/pki/etcd/healthcheck-client.key; "

// Etcdctl runs a shell script on a control plane. Each etcdctl in it asks the machine's own member.
func (c *Cluster) Etcdctl(machine, script string) string {
	c.T.Helper()
	return c.Exec(machine, "sh", "-c", OwnMember+script)
}

// RunsEtcdOf wants the members on machines, and their data, at the etcd of that version of Kubernetes.
func (c *Cluster) RunsEtcdOf(kubernetes string, machines ...string) {
	c.T.Helper()
	minor := kubeversion.Etcd(kubernetes)
	Eventually(c.T, 30*time.Second, "etcd "+minor, func() error {
		for _, m := range machines {
			status := c.Etcdctl(m, "etcdctl endpoint status -w json")
			if !strings.Contains(status, `"version":"`+minor) || !strings.Contains(status, `"storageVersion":"`+minor) || strings.Contains(status, `"enabled":true`) {
				return fmt.Errorf("%s: %s", m, status)
			}
		}
		return nil
	})
}

// EtcdClient returns a client of the member on machine, which has that address. It is closed when the test ends.
func (c *Cluster) EtcdClient(machine, address string) *clientv3.Client {
	c.T.Helper()
	const pki = "/etc/kubernetes/pki/etcd/"
	read := func(name string) []byte { return []byte(c.Exec(machine, "cat", pki+name)) }
	pair, err := tls.X509KeyPair(read("healthcheck-client.crt"), read("healthcheck-client.key"))
	NoError(c.T, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read("ca.crt"))
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address + ":2379"}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
			return c.DialFrom(machine)(ctx, "tcp", to)
		})},
		TLS: &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12}})
	NoError(c.T, err)
	c.T.Cleanup(func() { _ = client.Close() })
	return client
}

// Members is what etcdctl member list prints on a machine.
func (c *Cluster) Members(machine string) string {
	c.T.Helper()
	return c.Etcdctl(machine, "etcdctl member list")
}

// Voters counts etcd's members as that machine's own sees them; every one must vote.
func (c *Cluster) Voters(machine string) int {
	c.T.Helper()
	out := c.Members(machine)
	if strings.Contains(out, "unstarted") || strings.Contains(out, ", true") {
		c.T.Errorf("a member does not vote:\n%s", out)
	}
	return strings.Count(strings.TrimSpace(out), "\n") + 1
}

// SealsSecrets makes a Secret, and wants it encrypted in etcd.
func (c *Cluster) SealsSecrets() {
	c.T.Helper()
	c.Kubectl("create", "secret", "generic", "sealed", "--from-literal=word=marzipan")
	raw := c.Etcdctl("cp-1", "etcdctl get /registry/secrets/default/sealed | tr -cd '[:print:]'")
	if strings.Contains(raw, "marzipan") || !strings.Contains(raw, "secretbox") {
		c.T.Errorf("the Secret is in etcd unencrypted:\n%s", raw)
	}
}

// WantInDatabase checks whether the file of the machine's etcd has text anywhere, also in free pages.
func (c *Cluster) WantInDatabase(machine, text string, want bool) {
	c.T.Helper()
	r := c.RunOn(machine, "grep", "-qF", text, layout.EtcdMember+"/snap/db")
	if r.Code > 1 {
		c.T.Fatalf("grep on %s: exit %d\n%s", machine, r.Code, r.Stderr)
	}
	if got := r.Code == 0; got != want {
		c.T.Errorf("%q is in the database of %s: got %t, want %t", text, machine, got, want)
	}
}
