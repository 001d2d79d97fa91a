package kube

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/util/cert"
)

func TestCheckWebhook(t *testing.T) {
	issue := func() (chain, key []byte) {
		chain, key, err := cert.GenerateSelfSignedCertKey("guard.shop.svc", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return chain, key
	}
	ca, key := issue()
	otherCA, _ := issue()
	pair, err := tls.X509KeyPair(ca, key)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(nil)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}
	server.StartTLS()
	defer server.Close()
	client := &Client{Typed: fake.NewClientset(&corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "guard"}, Spec: corev1.ServiceSpec{ClusterIP: "127.0.0.1"},
	})}
	service := func(name string) *admissionv1.ServiceReference {
		return &admissionv1.ServiceReference{Namespace: "shop", Name: name, Port: new(int32(server.Listener.Addr().(*net.TCPAddr).Port))}
	}
	type config = admissionv1.WebhookClientConfig
	for name, c := range map[string]struct {
		config
		want string
	}{
		"a Service":          {config{Service: service("guard"), CABundle: ca}, "<nil>"},
		"a URL without a CA": {config{URL: &server.URL}, "<nil>"},
		"another CA":         {config{Service: service("guard"), CABundle: otherCA}, "unknown authority"},
		"another name":       {config{URL: &server.URL, CABundle: ca}, "certificate for 127.0.0.1"},
		"no CA was injected": {config{Service: service("guard")}, "caBundle has no certificate"},
		"no Service":         {config{Service: service("gone"), CABundle: ca}, `"gone" not found`},
		"no server":          {config{URL: new("https://127.0.0.1:1/admit")}, "connection refused"},
	} {
		err := client.CheckWebhook(t.Context(), Webhook{Client: c.config}, new(net.Dialer).DialContext)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
	off := Webhook{Client: config{Service: service("gone")}, Namespaces: &metav1.LabelSelector{MatchLabels: map[string]string{"never": "true"}}}
	if err := client.CheckWebhook(t.Context(), off, nil); !errors.Is(err, ErrUntested) {
		t.Errorf("a webhook for no namespace: %v", err)
	}
}

func TestBlockingWebhooks(t *testing.T) {
	rules := make([]admissionv1.RuleWithOperations, 1)
	client := &Client{Typed: fake.NewClientset(
		&admissionv1.ValidatingWebhookConfiguration{Webhooks: []admissionv1.ValidatingWebhook{
			{Name: "a", Rules: rules}, {Name: "ignored", Rules: rules, FailurePolicy: new(admissionv1.Ignore)},
		}},
		&admissionv1.MutatingWebhookConfiguration{Webhooks: []admissionv1.MutatingWebhook{{Name: "unused"}, {Name: "b", Rules: rules}}},
	)}
	if got, err := client.BlockingWebhooks(t.Context()); err != nil || len(got) != 2 || got[0].Name+got[1].Name != "ab" {
		t.Errorf("got %+v, %v", got, err)
	}
}
