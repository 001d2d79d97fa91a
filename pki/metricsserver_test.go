package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"testing"
)

// trustsMetricsServer reports whether an API server with the keys of client accepts a metrics-server with those of server.
func trustsMetricsServer(t *testing.T, client, server *Set) bool {
	t.Helper()
	_, trusted, err := client.MetricsServer()
	must(t, err)
	serving, _, err := server.MetricsServer()
	must(t, err)
	pair, err := tls.X509KeyPair(serving.Cert, serving.Key)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: MetricsServerName})
	return err == nil
}

func TestMetricsServerIsTheSameEachTime(t *testing.T) {
	s := create(t, testCluster())
	one, _, err := s.MetricsServer()
	must(t, err)
	other, _, err := copyOf(t, s).MetricsServer()
	must(t, err)
	if !bytes.Equal(one.Cert, other.Cert) || !bytes.Equal(one.Key, other.Key) {
		t.Errorf("got %v and then %v, want the same pair", one, other)
	}
	if trustsMetricsServer(t, s, create(t, testCluster())) {
		t.Error("the metrics-server of another cluster is trusted, want it refused")
	}
}

func TestMetricsServerFollowsARotation(t *testing.T) {
	c := testCluster()
	sets := rotateAll(t, create(t, c), c)
	for i := 1; i < len(sets); i++ {
		if !trustsMetricsServer(t, sets[i], sets[i-1]) || !trustsMetricsServer(t, sets[i-1], sets[i]) {
			t.Errorf("the serials %d and %d refuse each other, want trust", i-1, i)
		}
	}
	if trustsMetricsServer(t, sets[len(sets)-1], sets[0]) {
		t.Error("the certificate from before the rotation is trusted, want it refused")
	}
}
