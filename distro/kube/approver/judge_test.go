package approver

import (
	"net"
	"net/url"
	"strings"
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestTokenIsGoodForNewWorkersOnly: who holds a token tries to become somebody else.
func TestTokenIsGoodForNewWorkersOnly(t *testing.T) {
	for name, c := range map[string]struct {
		node   string
		change func(*spec, *x)
		want   string // beginning of the decision
	}{
		"a new worker":              {"w-3", nil, "approved"},
		"a control plane":           {"cp-1", nil, "refused: cp-1 is a control plane"},
		"a worker that exists":      {"w-1", nil, "refused: there is a Node w-1 already"},
		"a declared worker":         {"w-2", nil, "refused: w-2 is in the cluster's file"},
		"the API's name":            {"kubernetes.default.svc", nil, "refused: kubernetes.default.svc is a name of the API"},
		"a Service's name":          {"vault.default.svc", nil, "refused: vault.default.svc is a name that Services have"},
		"a Service's long name":     {"vault.default.svc.cluster.local", nil, "refused: vault.default.svc.cluster.local is a name that Services have"},
		"localhost":                 {"localhost", nil, "refused: localhost is a name of the API"},
		"an address as a name":      {"10.0.0.11", nil, `refused: "10.0.0.11" is not the name of a node`},
		"capital letters":           {"CP-1", nil, `refused: "CP-1" is not the name of a node`},
		"no name":                   {"", nil, `refused: "" is not the name of a node`},
		"an administrator":          {"w-3", func(_ *spec, r *x) { r.Subject.Organization = []string{"system:masters"} }, "refused: this is not a request for a kubelet's client"},
		"names in it":               {"w-3", func(_ *spec, r *x) { r.DNSNames = []string{"w-3"} }, "refused: this is not a request for a kubelet's client"},
		"a server's certificate":    {"w-3", func(s *spec, _ *x) { s.Usages = append(s.Usages, certificatesv1.UsageServerAuth) }, "refused: this is not a request for a kubelet's client"},
		"something else":            {"w-3", func(s *spec, _ *x) { s.Request = []byte("hello") }, "refused: this is not one certificate request"},
		"a token of another group":  {"w-3", func(s *spec, _ *x) { s.Groups = []string{"system:bootstrappers"} }, ""},
		"for a year":                {"w-3", func(s *spec, _ *x) { s.ExpirationSeconds = nil }, "refused: the first certificate may last for 3600 seconds"},
		"a signer of another kind":  {"w-3", func(s *spec, _ *x) { s.SignerName = certificatesv1.KubeAPIServerClientSignerName }, ""},
		"a serving cert by a token": {"w-3", func(s *spec, _ *x) { s.SignerName = certificatesv1.KubeletServingSignerName }, "refused: system:bootstrap:abcdef is not a kubelet"},
	} {
		t.Run(name, func(t *testing.T) {
			a := deciding(t, node("w-1", "10.0.0.21"))
			if got := decides(t, a, joining(t, c.node, c.change)); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// TestDecisionIsWritten goes through look, which changes the request in the API.
func TestDecisionIsWritten(t *testing.T) {
	for node, want := range map[string]certificatesv1.RequestConditionType{"w-3": certificatesv1.CertificateApproved, "cp-1": certificatesv1.CertificateDenied} {
		a := deciding(t)
		csr := joining(t, node, nil)
		requests := a.client.CertificatesV1().CertificateSigningRequests()
		if _, err := requests.Create(t.Context(), csr, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := a.requests.Add(csr); err != nil {
			t.Fatal(err)
		}
		if err := a.look(t.Context(), csr.Name); err != nil {
			t.Fatal(err)
		}
		got, err := requests.Get(t.Context(), csr.Name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if c := got.Status.Conditions; len(c) != 1 || c[0].Type != want || c[0].Status != corev1.ConditionTrue {
			t.Errorf("%s: %+v, want %s", node, c, want)
		}
	}
}

// TestRenewals: who has collected certificates for names that had no Node tries to keep them.
func TestRenewals(t *testing.T) {
	later := node("cp-9", "10.0.0.19")
	later.Labels = map[string]string{controlPlaneLabel: ""}
	a := deciding(t, node("w-3", "10.0.0.23"), node("cp-1", "10.0.0.11"), later)
	for name, c := range map[string]struct{ user, subject, want string }{
		"a worker":                     {"w-3", "w-3", "approved"},
		"another worker":               {"w-3", "w-4", "refused: system:node:w-3 asks for a certificate of system:node:w-4"},
		"a node that never registered": {"w-5", "w-5", "undecided: there is no Node w-5"},
		"a control plane":              {"cp-1", "cp-1", "refused: cp-1 is a control plane"},
		"one that is not declared yet": {"cp-9", "cp-9", "refused: cp-9 is a control plane"},
	} {
		csr := joining(t, c.subject, func(s *spec, _ *x) {
			s.Username, s.Groups, s.ExpirationSeconds = "system:node:"+c.user, []string{"system:nodes"}, nil
		})
		if got := decides(t, a, csr); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestServingCertificates: root on worker w-3, which joined by itself, writes any address into its Node and asks for certificates.
func TestServingCertificates(t *testing.T) {
	address := func(text string) func(*spec, *x) {
		return func(_ *spec, r *x) { r.IPAddresses = []net.IP{net.ParseIP(text)} }
	}
	name := func(text string) func(*spec, *x) {
		return func(_ *spec, r *x) { r.DNSNames = append(r.DNSNames, text) }
	}
	claimed := []string{"10.0.0.23", "10.0.0.100", "10.0.0.11", "10.0.0.22", "10.0.0.24", "127.0.0.1", "169.254.1.1", "10.96.0.10", "10.244.3.1", "fe80::1"}
	for what, c := range map[string]struct {
		change func(*spec, *x)
		want   string // beginning of the decision
	}{
		"its own name and address":    {nil, "approved"},
		"its own name":                {func(_ *spec, r *x) { r.IPAddresses = nil }, "approved"},
		"the API's address":           {address("10.0.0.100"), "refused: 10.0.0.100 is an address of the API servers"},
		"a control plane's address":   {address("10.0.0.11"), "refused: 10.0.0.11 is an address of the API servers"},
		"a declared node's address":   {address("10.0.0.22"), "refused: 10.0.0.22 is the declared address of node w-2"},
		"a joined node's address":     {address("10.0.0.24"), "refused: 10.0.0.24 is the address of node w-4, too"},
		"loopback":                    {address("127.0.0.1"), "refused: 127.0.0.1 is not the address of a machine"},
		"link-local":                  {address("169.254.1.1"), "refused: 169.254.1.1 is not"},
		"link-local of IPv6":          {address("fe80::1"), "refused: fe80::1 is not"},
		"a Service's address":         {address("10.96.0.10"), "refused: 10.96.0.10 is in 10.96.0.0/16"},
		"a pod's address":             {address("10.244.3.1"), "refused: 10.244.3.1 is in 10.244.0.0/16"},
		"an address that it lacks":    {address("10.0.0.99"), "undecided: the Node w-3 does not have the address 10.0.0.99 yet"},
		"two addresses":               {func(_ *spec, r *x) { r.IPAddresses = append(r.IPAddresses, net.ParseIP("10.0.0.24")) }, "refused: a node has one address"},
		"the API's name":              {name("kubernetes.default.svc"), `refused: "kubernetes.default.svc" is not the name`},
		"the API's name in capitals":  {name("KUBERNETES.default.svc"), `refused: "KUBERNETES.default.svc" is not the name`},
		"a wildcard":                  {name("*.example.com"), `refused: "*.example.com" is not the name`},
		"its name in capitals":        {name("W-3"), `refused: "W-3" is not the name`},
		"another node's name":         {name("w-1"), `refused: "w-1" is not the name`},
		"nothing at all":              {func(_ *spec, r *x) { r.DNSNames, r.IPAddresses = nil, nil }, "refused: this is not a request for a kubelet's serving"},
		"another's subject":           {func(_ *spec, r *x) { r.Subject = subject("w-1") }, "refused: system:node:w-3 asks for a certificate of system:node:w-1"},
		"a subject of masters":        {func(_ *spec, r *x) { r.Subject.Organization = []string{"system:nodes", "system:masters"} }, "refused: this is not a request"},
		"a URI":                       {func(_ *spec, r *x) { r.URIs = []*url.URL{{Scheme: "spiffe", Host: "a"}} }, "refused: this is not a request"},
		"a user who is not a kubelet": {func(s *spec, _ *x) { s.Username = "admin" }, "refused: admin is not a kubelet"},
		"no member of nodes":          {func(s *spec, _ *x) { s.Groups = nil }, "refused: system:node:w-3 is not a kubelet"},
		"a client certificate":        {func(s *spec, _ *x) { s.Usages = append(s.Usages, certificatesv1.UsageClientAuth) }, "refused: this is not a request"},
	} {
		t.Run(what, func(t *testing.T) {
			a := deciding(t, node("w-3", claimed...), node("w-2", "10.0.0.22"), node("w-4", "10.0.0.24"))
			if got := decides(t, a, serving(t, "w-3", "10.0.0.23", c.change)); !strings.HasPrefix(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// TestControlPlanesGetNothing: an attacker with the credentials of a control plane's kubelet would ask for its address next.
func TestControlPlanesGetNothing(t *testing.T) {
	later := node("cp-9", "10.0.0.19")
	later.Labels = map[string]string{controlPlaneLabel: ""}
	a := deciding(t, node("cp-1", "10.0.0.11"), later)
	for name, address := range map[string]string{"cp-1": "10.0.0.11", "cp-9": "10.0.0.19"} {
		if got := decides(t, a, serving(t, name, address, nil)); !strings.Contains(got, "is a control plane") {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestFirstAddressStays: a node that joined by itself keeps the address that was approved first, until it joins again with a token.
func TestFirstAddressStays(t *testing.T) {
	a := deciding(t, node("w-3", "10.0.0.23", "10.0.0.99"), node("w-4", "10.0.0.24", "10.0.0.23"))
	want := func(node, address, begins string) {
		t.Helper()
		if got := decides(t, a, serving(t, node, address, nil)); !strings.HasPrefix(got, begins) {
			t.Errorf("%s at %s: %q, want %q", node, address, got, begins)
		}
	}
	want("w-3", "10.0.0.23", "refused: 10.0.0.23 is the address of node w-4, too") // nobody knows who is right
	want("w-4", "10.0.0.24", "approved")
	want("w-3", "10.0.0.23", "approved") // by now it is known that w-4 has another
	want("w-3", "10.0.0.23", "approved") // renewed
	want("w-3", "10.0.0.99", "refused: 10.0.0.99 is not the address of node w-3: it joined with 10.0.0.23")
	want("w-5", "10.0.0.25", "undecided: there is no Node w-5 yet")

	again := deciding(t, node("w-4", "10.0.0.24"))
	again.client = a.client
	if err := a.client.CoreV1().Nodes().Delete(t.Context(), "w-3", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := decides(t, again, joining(t, "w-3", nil)); got != "approved" {
		t.Fatal(got)
	}
	again.nodes = deciding(t, node("w-3", "10.0.0.99"), node("w-4", "10.0.0.24")).nodes
	a = again
	want("w-3", "10.0.0.99", "approved")
}

// TestDeclaredAddress: what the cluster's file says of a node holds, whatever its Node says.
func TestDeclaredAddress(t *testing.T) {
	a := deciding(t, node("w-1", "10.0.0.21", "10.0.0.99"))
	for address, want := range map[string]string{"10.0.0.21": "approved", "10.0.0.99": "refused: 10.0.0.99 is not the address of node w-1: it is declared as 10.0.0.21"} {
		if got := decides(t, a, serving(t, "w-1", address, nil)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q", address, got)
		}
	}
}

func TestDualStackAddresses(t *testing.T) {
	a := deciding(t, node("w-1", "10.0.0.21"), node("w-3", "10.0.0.23", "fd00::23", "fd00::99"), node("w-4", "10.0.0.24"))
	want := func(node, first, second, begins string) {
		t.Helper()
		csr := serving(t, node, first, func(_ *spec, r *x) { r.IPAddresses = append(r.IPAddresses, net.ParseIP(second)) })
		if got := decides(t, a, csr); !strings.HasPrefix(got, begins) {
			t.Errorf("%s at %s and %s: %q, want %q", node, first, second, got, begins)
		}
	}
	want("w-3", "10.0.0.23", "fd00::23", "refused: a node has one address")
	configMaps := a.client.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	facts, err := configMaps.Get(t.Context(), clusterMap, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	facts.Data[clusterKey] = strings.Replace(facts.Data[clusterKey], "{", `{"secondaryAddresses": {"w-1": "fd00::21"},`, 1)
	if _, err := configMaps.Update(t.Context(), facts, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	want("w-1", "10.0.0.21", "fd00::21", "approved")
	want("w-1", "10.0.0.21", "fd00::23", "refused: fd00::23 is not the address of node w-1")
	want("w-3", "fd00::23", "10.0.0.23", "approved")
	want("w-3", "10.0.0.23", "fd00::23", "approved")
	want("w-3", "10.0.0.23", "fd00::99", "refused: fd00::99 is not the address of node w-3")
	want("w-3", "fd00::23", "fd00::99", "refused: a node has one address")
	want("w-4", "10.0.0.24", "fd00::21", "refused: fd00::21 is the declared address of node w-1")
}
