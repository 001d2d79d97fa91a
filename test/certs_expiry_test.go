//go:build torture

package test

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

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// TestExpiredCluster plants certificates that are due or have expired. The machines renew them by themselves where
// they can, and one apply does the rest, also while a control plane is dead.
func TestExpiredCluster(t *testing.T) {
	planes, all := []string{"cp-1", "cp-2", "cp-3"}, []string{"cp-1", "cp-2", "cp-3", "w-1"}
	c := newCluster(t, "expired", "10.151.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	c.write("load_balancer \"vip\" {}\npki { lifetime = \"20m\" }\n" + nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13") + nodeBlock("w-1", "worker", "21"))
	c.step("install", func(*testing.T) { c.must("apply") })

	c.part("due certificates are renewed", func(t *testing.T) {
		before := c.programStarts(planes...)
		for _, m := range planes {
			c.plant(m, 7*time.Minute)
			c.exec(m, "systemctl", "start", "slipway-renew.service")
		}
		c.plant("w-1", 50*time.Second)
		c.exec("w-1", "systemctl", "restart", "kubelet") // a kubelet reads its certificates only when it starts
		c.awaitFreshCertificates(all...)
		if after := c.programStarts(planes...); !maps.Equal(before, after) {
			t.Errorf("programs have restarted:\n%v\n%v", before, after)
		}
		c.want(0, "plan")
	})

	c.part("certs renew", func(t *testing.T) {
		before := c.servedCertificates(all...)
		c.says(c.run("certs", "renew"), 0, "cp-3 has renewed", "w-1 has renewed 2 certificates")
		for port, cert := range c.servedCertificates(all...) {
			if cert.Equal(before[port]) {
				t.Errorf("%s serves the same certificate as before", port)
			}
		}
		c.want(0, "plan")
	})

	c.part("a cluster that was off starts by itself", func(*testing.T) {
		for _, m := range all {
			c.expire(m)
		}
		for _, m := range all {
			c.lab("kill", m)
		}
		for _, m := range []string{"cp-1", "cp-2", "w-1"} {
			c.lab("start", m)
		}
		c.awaitFreshCertificates("cp-1", "cp-2")
		eventually(c.t, 2*time.Minute, "a ready API", func() error { return c.checkReady("cp-1") })
	})

	c.part("one apply repairs a running cluster without one control plane", func(*testing.T) {
		c.expire("cp-1")
		c.expire("cp-2")
		c.says(c.run("apply"), 8, "skipped: cp-3")
		c.awaitFreshCertificates("cp-1", "cp-2", "w-1")
		c.kubectl("get", "--raw", "/api/v1/nodes/w-1/proxy/healthz")
	})

	c.part("the dead control plane comes back", func(*testing.T) {
		c.lab("start", "cp-3")
		c.awaitFreshCertificates("cp-3")
		eventually(c.t, 2*time.Minute, "a ready API", func() error { return c.checkReady("cp-3") })
		c.want(0, "plan")
	})
}

// checkReady returns nil if the API server on the control plane m is ready.
func (c *cluster) checkReady(m string) error {
	script := "curl -sS -m 5 --cacert " + layout.PKI + "/ca.crt https://" + c.at(m) + ":6443/readyz 2>&1 || true"
	if out := c.exec(m, "sh", "-c", script); strings.TrimSpace(out) != "ok" {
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
func (c *cluster) expire(m string) {
	c.t.Helper()
	if labRole(m) == config.ControlPlane {
		c.exec(m, "systemctl", "stop", "slipway-renew.timer")
	}
	c.plant(m, -time.Minute)
}

// plant replaces the certificates of m by ones for the same keys that end after left.
func (c *cluster) plant(m string, left time.Duration) {
	c.t.Helper()
	const age = 4 * time.Minute // a CA is valid from five minutes before it was made
	var script []string
	for _, a := range pki.Authorities() {
		ca := pki.KeyPair{Cert: c.readInside("cp-1", a.Path+".crt"), Key: c.readInside("cp-1", a.Path+".key")}
		renewer := pki.Renewer{CA: ca, Now: time.Now().Add(-age), Lifetime: age + left, Force: true}
		for _, leaf := range pki.Leaves() {
			if leaf.CA != a.Name || !leaf.HeldBy(labRole(m)) || leaf.Name == pki.Metrics || leaf.Name == pki.Admin {
				continue
			}
			path := leaf.CertificatePath(labRole(m))
			planted, err := renewer.Renew(c.readInside(m, path))
			if err != nil {
				c.t.Fatalf("%s on %s: %v", path, m, err)
			}
			if leaf.Name == pki.EtcdServer || leaf.Name == pki.EtcdPeer {
				path += " " + layout.EtcdKeys + "/" + filepath.Base(path)
			}
			script = append(script, fmt.Sprintf("echo %s | base64 -d | tee %s >/dev/null",
				base64.StdEncoding.EncodeToString(planted.Content), path))
		}
	}
	c.exec(m, "sh", "-ec", strings.Join(script, "\n"))
}

func (c *cluster) readInside(m, path string) []byte {
	c.t.Helper()
	if !strings.HasPrefix(path, layout.Kubernetes) { // a mount of the machine's own
		return []byte(c.exec(m, "cat", path))
	}
	content, err := os.ReadFile(c.inside(m, path))
	if err != nil {
		c.t.Fatal(err)
	}
	return content
}

// servedCertificates returns the certificates of the machines' kubelets, API servers and etcd members, by address. A
// port that does not answer has nil.
func (c *cluster) servedCertificates(machines ...string) map[string]*x509.Certificate {
	served := map[string]*x509.Certificate{}
	for _, m := range machines {
		ports := []int{layout.KubeletPort}
		if labRole(m) == config.ControlPlane {
			ports = append(ports, layout.APIServerPort, layout.EtcdClientPort, layout.EtcdPeerPort)
		}
		for _, port := range ports {
			address := net.JoinHostPort(c.at(m), strconv.Itoa(port))
			served[address] = nil
			settings := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
				served[address] = s.PeerCertificates[0]
				return nil
			}}
			ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Second)
			if conn, err := c.dialFrom(m)(ctx, "tcp", address); err == nil {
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
func (c *cluster) awaitFreshCertificates(machines ...string) {
	c.t.Helper()
	eventually(c.t, 90*time.Second, "fresh certificates", func() error {
		found := c.servedCertificates(machines...)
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
			chain, err := certutil.ParseCertsPEM(c.readInside(m, path))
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
func (c *cluster) programStarts(machines ...string) map[string]string {
	c.t.Helper()
	starts := map[string]string{}
	for _, m := range machines {
		starts[m+" kubelet"] = strings.TrimSpace(c.exec(m, "systemctl", "show", "--value", "-p", "MainPID", "kubelet"))
		var running struct {
			Containers []struct {
				ID     string
				Labels map[string]string
			}
		}
		result{stdout: c.exec(m, "sh", "-c", "crictl ps -o json 2>/dev/null")}.decode(c.t, &running)
		for _, container := range running.Containers {
			if container.Labels["io.kubernetes.pod.namespace"] == "kube-system" {
				pod, name := container.Labels["io.kubernetes.pod.name"], container.Labels["io.kubernetes.container.name"]
				starts[m+" "+pod+"/"+name] = container.ID[:12]
			}
		}
	}
	return starts
}
