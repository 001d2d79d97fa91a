//go:build torture

package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	certutil "k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/test/harness"
)

// TestExpiredCluster plants certificates that are due or have expired. The machines renew them by themselves where
// they can, and one apply does the rest, also while a control plane is dead.
func TestExpiredCluster(t *testing.T) {
	planes, all := []string{"cp-1", "cp-2", "cp-3"}, []string{"cp-1", "cp-2", "cp-3", "w-1"}
	c := harness.NewCluster(t, "expired", "10.151.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	c.Write("load_balancer \"vip\" {}\npki { lifetime = \"20m\" }\n" + harness.NodeBlock("cp-1", "control-plane", "11") +
		harness.NodeBlock("cp-2", "control-plane", "12") + harness.NodeBlock("cp-3", "control-plane", "13") + harness.NodeBlock("w-1", "worker", "21"))
	c.Step("install", func(*testing.T) { c.Must("apply") })

	c.Part("due certificates are renewed", func(t *testing.T) {
		before := programStarts(c, planes...)
		for _, m := range planes {
			plant(c, m, 7*time.Minute)
			c.Exec(m, "systemctl", "start", "slipway-renew.service")
		}
		plant(c, "w-1", 50*time.Second)
		c.Exec("w-1", "systemctl", "restart", "kubelet") // a kubelet reads its certificates only when it starts
		awaitFreshCertificates(c, all...)
		if after := programStarts(c, planes...); !maps.Equal(before, after) {
			t.Errorf("programs have restarted:\n%v\n%v", before, after)
		}
		c.Want(0, "plan")
	})

	c.Part("certs renew", func(t *testing.T) {
		before := servedCertificates(c, all...)
		c.Says(c.Run("certs", "renew"), 0, "cp-3 has renewed", "w-1 has renewed 2 certificates")
		for port, cert := range servedCertificates(c, all...) {
			if cert.Equal(before[port]) {
				t.Errorf("%s serves the same certificate as before", port)
			}
		}
		c.Want(0, "plan")
	})

	c.Part("a cluster that was off starts by itself", func(*testing.T) {
		for _, m := range all {
			expire(c, m)
		}
		for _, m := range all {
			c.Lab("kill", m)
		}
		for _, m := range []string{"cp-1", "cp-2", "w-1"} {
			c.Lab("start", m)
		}
		awaitFreshCertificates(c, "cp-1", "cp-2")
		harness.Eventually(c.T, 2*time.Minute, "a ready API", func() error { return checkReady(c, "cp-1") })
	})

	c.Part("one apply repairs a running cluster without one control plane", func(*testing.T) {
		expire(c, "cp-1")
		expire(c, "cp-2")
		c.Says(c.Run("apply"), 8, "skipped: cp-3")
		awaitFreshCertificates(c, "cp-1", "cp-2", "w-1")
		c.Kubectl("get", "--raw", "/api/v1/nodes/w-1/proxy/healthz")
	})

	c.Part("the dead control plane comes back", func(*testing.T) {
		c.Lab("start", "cp-3")
		awaitFreshCertificates(c, "cp-3")
		harness.Eventually(c.T, 2*time.Minute, "a ready API", func() error { return checkReady(c, "cp-3") })
		c.Want(0, "plan")
	})

	c.Part("a control plane that is out does not prevent the repair", func(*testing.T) {
		c.Must("node", "out", "cp-3")
		expire(c, "cp-1")
		c.Says(c.Run("apply"), exit.Machine, "slipway node in cp-3")
		c.Must("node", "in", "cp-3")
		c.Must("apply")
		awaitFreshCertificates(c, "cp-1")

		c.Must("node", "out", "cp-3")
		for _, m := range planes {
			expire(c, m)
		}
		c.Must("apply")
		awaitFreshCertificates(c, planes...)
		c.Must("node", "in", "cp-3")
		c.Want(0, "plan")
	})
}

// checkReady returns nil if the API server on the control plane m is ready.
func checkReady(c *harness.Cluster, m string) error {
	script := "curl -sS -m 5 --cacert " + layout.PKI + "/ca.crt https://" + c.At(m) + ":6443/readyz 2>&1 || true"
	if out := c.Exec(m, "sh", "-c", script); strings.TrimSpace(out) != "ok" {
		return errors.New(out)
	}
	return nil
}

func labRole(machine string) config.Role {
	if strings.HasPrefix(machine, "cp-") {
		return config.ControlPlane
	}
	return config.Worker
}

// expire stops the timer of m until its next boot, and plants certificates that have expired.
func expire(c *harness.Cluster, m string) {
	c.T.Helper()
	if labRole(m) == config.ControlPlane {
		c.Exec(m, "systemctl", "stop", "slipway-renew.timer")
	}
	plant(c, m, -time.Minute)
}

// plant replaces the certificates of m by ones for the same keys that end after left.
func plant(c *harness.Cluster, m string, left time.Duration) {
	c.T.Helper()
	const age = 4 * time.Minute // a CA is valid from five minutes before it was made
	var script []string
	for _, a := range pki.Authorities() {
		ca := pki.KeyPair{Cert: readInside(c, "cp-1", a.Path+".crt"), Key: readInside(c, "cp-1", a.Path+".key")}
		renewer := pki.Renewer{CA: ca, Now: time.Now().Add(-age), Lifetime: age + left, Force: true}
		for _, leaf := range pki.Leaves() {
			if leaf.CA != a.Name || !leaf.HeldBy(labRole(m)) || leaf.Name == pki.Metrics || leaf.Name == pki.Admin {
				continue
			}
			path := leaf.CertificatePath(labRole(m))
			planted, err := renewer.Renew(readInside(c, m, path))
			if err != nil {
				c.T.Fatalf("%s on %s: %v", path, m, err)
			}
			if leaf.Name == pki.EtcdServer || leaf.Name == pki.EtcdPeer {
				path += " " + layout.EtcdKeys + "/" + filepath.Base(path)
			}
			script = append(script, fmt.Sprintf("echo %s | base64 -d | tee %s >/dev/null",
				base64.StdEncoding.EncodeToString(planted.Content), path))
		}
	}
	c.Exec(m, "sh", "-ec", strings.Join(script, "\n"))
}

func readInside(c *harness.Cluster, m, path string) []byte {
	c.T.Helper()
	if !strings.HasPrefix(path, layout.Kubernetes) { // a mount of the machine's own
		return []byte(c.Exec(m, "cat", path))
	}
	content, err := os.ReadFile(c.Inside(m, path))
	if err != nil {
		c.T.Fatal(err)
	}
	return content
}

// servedCertificates returns the certificates of the machines' kubelets, API servers and etcd members, by address. A
// port that does not answer has nil.
func servedCertificates(c *harness.Cluster, machines ...string) map[string]*x509.Certificate {
	served := map[string]*x509.Certificate{}
	for _, m := range machines {
		ports := []int{layout.KubeletPort}
		if labRole(m) == config.ControlPlane {
			ports = append(ports, layout.APIServerPort, layout.EtcdClientPort, layout.EtcdPeerPort)
		}
		for _, port := range ports {
			address := net.JoinHostPort(c.At(m), strconv.Itoa(port))
			served[address] = nil
			settings := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
				served[address] = s.PeerCertificates[0]
				return nil
			}}
			ctx, cancel := context.WithTimeout(c.T.Context(), 3*time.Second)
			if conn, err := c.DialFrom(m)(ctx, "tcp", address); err == nil {
				_ = tls.Client(conn, settings).HandshakeContext(ctx) // it fails after the certificate, for want of ours
				_ = conn.Close()
			}
			cancel()
		}
	}
	return served
}

// awaitFreshCertificates waits until the machines serve certificates that last between 8 and 20 more minutes, and their
// kubelets have such a client certificate.
func awaitFreshCertificates(c *harness.Cluster, machines ...string) {
	c.T.Helper()
	harness.Eventually(c.T, 90*time.Second, "fresh certificates", func() error {
		found := servedCertificates(c, machines...)
		for name, cert := range found {
			if cert == nil {
				return errors.New(name + " does not answer")
			}
		}
		for _, m := range machines {
			path := layout.KubeletPKI + "/kubelet-client.crt"
			if labRole(m) == config.Worker {
				path = pki.KubeletClientCurrent
			}
			chain, err := certutil.ParseCertsPEM(readInside(c, m, path))
			if err != nil {
				return err
			}
			found[m+":"+path] = chain[0]
		}
		for name, cert := range found {
			if left := time.Until(cert.NotAfter); left < 8*time.Minute || left > 20*time.Minute {
				return fmt.Errorf("the certificate of %s ends in %s", name, left)
			}
		}
		return nil
	})
}

// programStarts returns the process ID of each kubelet and the ID of each running container, by machine and name.
func programStarts(c *harness.Cluster, machines ...string) map[string]string {
	c.T.Helper()
	starts := map[string]string{}
	for _, m := range machines {
		starts[m+" kubelet"] = strings.TrimSpace(c.Exec(m, "systemctl", "show", "--value", "-p", "MainPID", "kubelet"))
		var running struct {
			Containers []struct {
				ID     string
				Labels map[string]string
			}
		}
		harness.Result{Stdout: c.Exec(m, "sh", "-c", "crictl ps -o json 2>/dev/null")}.Decode(c.T, &running)
		for _, container := range running.Containers {
			if container.Labels["io.kubernetes.pod.namespace"] == "kube-system" {
				pod, name := container.Labels["io.kubernetes.pod.name"], container.Labels["io.kubernetes.container.name"]
				starts[m+" "+pod+"/"+name] = container.ID[:12]
			}
		}
	}
	return starts
}
