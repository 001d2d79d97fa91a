//go:build torture

package test

import (
	"context"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// TestRevocation revokes a person, the administrator and a worker. They stay out after an apply from an old checkout,
// on a control plane that was off, and after a restore from an older archive.
func TestRevocation(t *testing.T) {
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c := newCluster(t, "revoke", "10.58.42", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	body := "load_balancer \"vip\" {}\nmetrics_server { enabled = false }\n"
	for _, name := range planes {
		body += nodeBlock(name, "control-plane", lastOctet(name), "taints = []")
	}
	file := c.write(body + nodeBlock("w-1", "worker", "21"))
	c.must("apply", "-f", file)
	old := c.checkout("old", true)
	grant := func(name string) *rest.Config {
		return loadConfig(c.t, []byte(c.must("kubeconfig", "-f", file, "--user", name, "--group", "readers")))
	}
	c.kubectl("create", "clusterrolebinding", "readers", "--clusterrole=view", "--group=readers")
	alice, bob, admin := grant("alice"), grant("bob"), c.config()
	worker := loadConfig(t, []byte(c.exec("w-1", "kubectl", "--kubeconfig", "/etc/kubernetes/kubelet.conf", "config", "view", "--raw", "--flatten")))
	revoked := map[string]*rest.Config{"alice": alice, "alice, malleated": malleate(t, alice)}
	staysOut := func(planes ...string) {
		c.t.Helper()
		for name, config := range revoked {
			if err := c.checkRefused(config, planes...); err != nil {
				c.t.Errorf("%s: %v", name, err)
			}
		}
		if err := c.checkAccepted(bob, planes...); err != nil {
			c.t.Errorf("bob: %v", err)
		}
	}
	var archive string

	c.part("a new kubeconfig works at once", func(t *testing.T) {
		for _, config := range []*rest.Config{bob, alice, malleate(t, alice), malleate(t, admin), worker} {
			if err := c.checkAccepted(config, planes...); err != nil {
				t.Error(err)
			}
		}
		c.want(0, "plan", "-f", file)
		archive, _ = c.archive(file)
	})
	c.part("a person is refused within 5 s, and the open watch ends", func(t *testing.T) {
		watching := rest.CopyConfig(alice)
		watching.Timeout = 0
		watch, err := kubernetes.NewForConfigOrDie(watching).CoreV1().ConfigMaps("default").Watch(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer watch.Stop()
		began := time.Now()
		c.says(c.run("certs", "revoke", "alice", "-f", file, "--no-restart"), 0, "cp-1, cp-2, cp-3 enforce", "does not undo", "system:masters")
		staysOut(planes...)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("it took %s", took)
		}
		t.Logf("refused by all after %s", time.Since(began))
		c.says(c.run("certs", "revoke", "--restart-only", "-f", file), 0, "cp-1, cp-2, cp-3 were restarted")
		for timeout, open := time.After(5*time.Second), true; open; {
			select {
			case _, open = <-watch.ResultChan():
			case <-timeout:
				t.Fatal("the watch is still open")
			}
		}
		cas := c.kubectl("get", "-n", "kube-system", "configmap", "extension-apiserver-authentication", "-o", "jsonpath={.data.client-ca-file}")
		if n := strings.Count(cas, "BEGIN CERTIFICATE"); n != 2 {
			t.Errorf("aggregated API servers trust %d CAs, want the cluster's and bob's", n)
		}
		if err := c.checkAccepted(grant("alice"), planes...); err != nil {
			t.Errorf("a later kubeconfig of alice: %v", err)
		}
	})
	c.part("the administrator is revoked while a control plane is off", func(t *testing.T) {
		c.lab("kill", "cp-3")
		revoked["admin"], revoked["admin, malleated"] = admin, malleate(t, admin)
		c.says(c.run("certs", "revoke", "admin", "--yes", "-f", file, "--no-restart"), 0, "cp-1, cp-2 enforce", "Not confirmed on cp-3")
		staysOut("cp-1", "cp-2")
		c.lab("start", "cp-3")
		eventually(t, 2*time.Minute, "cp-3 serves", func() error {
			if c.checkAccepted(admin, "cp-3") == nil {
				t.Error("cp-3 has accepted the revoked administrator")
			}
			return c.checkAccepted(bob, "cp-3")
		})
		staysOut(planes...)
		for _, m := range planes {
			c.asAdmin(m, "get", "nodes")
		}
		c.says(c.run("kubectl", "-f", old, "get", "nodes"), 0, "cp-1")
		c.becomesReady("cp-1", "cp-2", "cp-3", "w-1")
		c.says(c.run("plan", "-f", file), 0, "No changes")
	})
	c.part("a removed worker stays out, and no apply gives access back", func(*testing.T) {
		c.says(c.run("certs", "revoke", "node/w-1", "-f", file, "--no-restart"), 0, "system:node:w-1")
		c.says(c.run("apply", "-f", old), 4, "were revoked", "--undo node/w-1")
		c.must("certs", "revoke", "--undo", "node/w-1", "-f", file)
		if err := c.checkAccepted(worker, planes...); err != nil {
			c.t.Errorf("after --undo: %v", err)
		}
		c.write(body)
		c.must("apply", "-f", file)
		revoked["w-1"] = worker
		staysOut(planes...)
	})
	c.part("a restore from an older backup gives no access back", func(*testing.T) {
		c.must("backup", "restore", archive, "-f", file, "--yes")
		staysOut(planes...)
		c.asAdmin("cp-2", "get", "nodes")
	})
	c.part("a name that is declared again works", func(*testing.T) {
		c.write(body + nodeBlock("w-1", "worker", "21"))
		c.says(c.run("apply", "-f", file), 0, "is allowed again")
	})
}

func loadConfig(t *testing.T, kubeconfig []byte) *rest.Config {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config.Timeout = 5 * time.Second
	return config
}

// askAt lists Services with config at the API server of a control plane. All users of the test may do that.
func (c *cluster) askAt(config *rest.Config, plane string) error {
	config = rest.CopyConfig(config)
	config.Host = "https://" + c.at(plane) + ":6443"
	_, err := kubernetes.NewForConfigOrDie(config).CoreV1().Services("").List(context.Background(), metav1.ListOptions{})
	return err
}

func (c *cluster) checkAccepted(config *rest.Config, planes ...string) error {
	return each(planes, func(plane string) error { return c.askAt(config, plane) })
}

func (c *cluster) checkRefused(config *rest.Config, planes ...string) error {
	return each(planes, func(plane string) error {
		err := c.askAt(config, plane)
		if apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) && strings.Contains(err.Error(), "was revoked") {
			return nil
		}
		return fmt.Errorf("%s does not refuse it: %w", plane, err)
	})
}

// malleate returns config with another valid ECDSA signature in its certificate, which gives that another fingerprint.
func malleate(t *testing.T, config *rest.Config) *rest.Config {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	block, _ := pem.Decode(config.CertData)
	var cert struct {
		Body, Algorithm asn1.RawValue
		Signature       asn1.BitString
	}
	var signature struct{ R, S *big.Int }
	_, err := asn1.Unmarshal(block.Bytes, &cert)
	check(err)
	_, err = asn1.Unmarshal(cert.Signature.Bytes, &signature)
	check(err)
	signature.S.Sub(elliptic.P256().Params().N, signature.S)
	cert.Signature.Bytes, err = asn1.Marshal(signature)
	check(err)
	cert.Signature.BitLength = 8 * len(cert.Signature.Bytes)
	block.Bytes, err = asn1.Marshal(cert)
	check(err)
	_, err = x509.ParseCertificate(block.Bytes)
	check(err)
	config = rest.CopyConfig(config)
	config.CertData = pem.EncodeToMemory(block)
	return config
}
