package pki

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki/pkitest"
)

func companyCA(t *testing.T, h *pkitest.Holder, c *config.Cluster) KeyPair {
	t.Helper()
	chain, err := ParseCompanyChain(h.Chain())
	must(t, err)
	ca, err := chain.WithKey(h.KeyPEM(t), c, testNow)
	must(t, err)
	return ca
}

func createUnder(t *testing.T, h *pkitest.Holder, c *config.Cluster) *Set {
	t.Helper()
	s, err := CreateUnder(companyCA(t, h, c), c, testNow)
	must(t, err)
	return s
}

func permit(names ...string) pkitest.Edit {
	return func(c *x509.Certificate) {
		_, lab, _ := net.ParseCIDR("10.0.0.0/8")
		c.PermittedDNSDomains, c.PermittedIPRanges, c.PermittedDNSDomainsCritical = names, []*net.IPNet{lab}, true
	}
}

var apiServerDomains = []string{"example.com", "kubernetes", "default", "svc", "cluster.local", "cp-1", "cp-2", "cp-3"}

func TestUnfitCompanyCAIsRefused(t *testing.T) {
	root := pkitest.Root(t, testNow)
	good := root.Intermediate(t, "prod", testNow)
	with := func(edit pkitest.Edit) *pkitest.Holder { return root.Intermediate(t, "prod", testNow, edit) }
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	must(t, err)
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	must(t, err)
	for want, test := range map[string]struct {
		ca         *pkitest.Holder
		chain, key []byte
	}{
		"no certificate in PEM":       {ca: good, chain: good.Cert.Raw},
		`it lacks "CN=Example Root`:   {ca: good, chain: good.PEM()},
		"is a root CA":                {ca: root},
		"is no issuer of":             {ca: good, chain: slices.Concat(good.Chain(), root.Intermediate(t, "test", testNow).PEM())},
		"may not sign certificates":   {ca: root.Administrator(t)},
		"does not belong":             {ca: good, key: root.KeyPEM(t)},
		"has a passphrase":            {ca: good, key: []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n")},
		"the key is not in PEM":       {ca: good, key: []byte("secret")},
		"neither RSA":                 {ca: root.Sign(t, edwards, new(*good.Cert))},
		"at least 2048":               {ca: root.Sign(t, weak, new(*good.Cert))},
		"has a path length of 0":      {ca: good.Intermediate(t, "below", testNow)},
		"is valid only from":          {ca: with(func(c *x509.Certificate) { c.NotBefore = testNow.Add(time.Hour) })},
		"expired on":                  {ca: with(func(c *x509.Certificate) { c.NotAfter = testNow.Add(-time.Minute) })},
		"before a tenth":              {ca: with(func(c *x509.Certificate) { c.NotAfter = testNow.Add(year / 20) })},
		"without serverAuth":          {ca: with(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} })},
		"API servers: cp-3":           {ca: with(permit(apiServerDomains[:7]...))},
		"servers: api.example.com, c": {ca: pkitest.Root(t, testNow, permit("example.org")).Intermediate(t, "prod", testNow)},
	} {
		if test.chain == nil {
			test.chain = test.ca.Chain()
		}
		if test.key == nil {
			test.key = test.ca.KeyPEM(t)
		}
		chain, err := ParseCompanyChain(test.chain)
		if err == nil {
			_, err = chain.WithKey(test.key, testCluster(), testNow)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestCompanyChainHasAnyOrder(t *testing.T) {
	root := pkitest.Root(t, testNow)
	issuing := root.Intermediate(t, "issuing", testNow, func(c *x509.Certificate) { c.MaxPathLen, c.MaxPathLenZero = 1, false })
	own := issuing.Intermediate(t, "prod", testNow)
	text := slices.Concat([]byte("subject=CN = root\n"), root.PEM(), own.PEM(), issuing.PEM(), root.PEM())
	chain, err := ParseCompanyChain(bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")))
	if err != nil || !bytes.Equal(encodeCertificates(chain), own.Chain()) {
		t.Fatalf("the chain has %d certificates: %v", len(chain), err)
	}
	if s := createUnder(t, own, testCluster()); !accepts(root.PEM(), s.NodeLeaves("cp-1")[APIServer], testNow) {
		t.Error("the root refuses the API server")
	}
}

func TestCompanyChainAsCatJoinsIt(t *testing.T) {
	root := pkitest.Root(t, testNow)
	own, mark := root.Intermediate(t, "prod", testNow).PEM(), []byte("\ufeff")
	for name, text := range map[string][]byte{
		"no final line break": slices.Concat(bytes.TrimSpace(own), root.PEM()),
		"byte order marks":    slices.Concat(mark, own, mark, root.PEM()),
		"both":                slices.Concat(mark, bytes.TrimSpace(own), mark, root.PEM()),
	} {
		if chain, err := ParseCompanyChain(text); err != nil || len(chain) != 2 {
			t.Errorf("%s: got %d certificates, %v", name, len(chain), err)
		}
	}
}

// In each phase from a self-signed CA to an intermediate, to a second one and back, the issuers give nobody a login.
func TestCompanyCAThroughRotations(t *testing.T) {
	c, root := testCluster(), pkitest.Root(t, testNow)
	s, sibling := create(t, c), root.Intermediate(t, "sibling", testNow)
	for _, next := range []*pkitest.Holder{root.Intermediate(t, "prod", testNow, permit(apiServerDomains...)), root.Intermediate(t, "prod", testNow), nil} {
		var company KeyPair
		if next != nil {
			company = companyCA(t, next, c)
		}
		first := s.TrustBundle(KubernetesCA)
		for phase, change := range []func() error{
			func() error { return s.BeginRotationTo(company, []Key{KeyKubernetesCA}, c.PKI, testNow) },
			func() error { return s.SwitchKeys(testNow) },
			func() error { return s.FinishRotation(testNow) },
		} {
			must(t, change())
			ensure(t, s, c, testNow)
			s = copyOf(t, s)
			server := s.NodeLeaves("cp-2")[APIServer]
			if !accepts(first, server, testNow) || !accepts(s.SettledCA(), server, testNow) || !accepts(s.TrustBundle(KubernetesCA), s.SharedLeaf(Admin), testNow) {
				t.Errorf("phase %d: the cluster refuses itself", phase)
			}
			if phase > 0 && accepts(root.PEM(), server, testNow) != (next != nil) {
				t.Errorf("phase %d: the root accepts the API server: %t", phase, next == nil)
			}
			for _, issuer := range []*pkitest.Holder{root, sibling} {
				login := KeyPair{Cert: slices.Concat(issuer.Administrator(t).Chain(), server.Cert)}
				for _, a := range Authorities() {
					if accepts(s.TrustBundle(a.Name), login, testNow) {
						t.Errorf("phase %d: the %s CA accepts a client of %s", phase, a.Name, issuer.Cert.Subject)
					}
				}
			}
		}
	}
}

func TestAnchorIsSelfSignedAndTheSameEverywhere(t *testing.T) {
	c, root := testCluster(), pkitest.Root(t, testNow)
	own := root.Intermediate(t, "prod", testNow)
	s := createUnder(t, own, c)
	trusted := FindCertificates(s.TrustBundle(KubernetesCA))
	if len(trusted) != 1 || !isSelfSigned(trusted[0]) || !isSameCA(trusted[0], own.Cert) {
		t.Fatalf("%d certificates are trusted, the first by %s", len(trusted), trusted[0].Issuer)
	}
	rebuilt, err := Rebuild(map[string]map[string][]byte{"cp-1": {KeyringPath: s.Keyring()}})
	must(t, err)
	for _, other := range []*Set{copyOf(t, s), rebuilt} {
		if !bytes.Equal(other.TrustBundle(KubernetesCA), s.TrustBundle(KubernetesCA)) || !bytes.Equal(other.chain(KubernetesCA), own.PEM()) {
			t.Error("another operator has another anchor or chain")
		}
	}
	if issued := ensure(t, copyOf(t, s), c, testNow); len(issued) > 0 {
		t.Errorf("a second apply issues %v", issued)
	}
}

func TestRenewedCompanyCAReachesServersAndWorkers(t *testing.T) {
	c, root := testCluster(), pkitest.Root(t, testNow)
	own := root.Intermediate(t, "prod", testNow)
	s, renewed := createUnder(t, own, c), own.Renewed(t, testNow.Add(8*year))
	worker, err := FromCACertificate(s.TrustBundle(KubernetesCA))
	must(t, err)
	_, err = s.Extend(10*year, renewed.PEM(), testNow)
	must(t, err)
	ensure(t, s, c, testNow)
	if !bytes.HasSuffix(s.NodeLeaves("cp-1")[APIServer].Cert, renewed.PEM()) || !bytes.Equal(s.authorities[KubernetesCA].Cert, renewed.Chain()) {
		t.Error("the API server sends the former certificate, or the root is lost")
	}
	if _, err := worker.AdoptExtension(extensionOf(t, s)); err != nil || !bytes.Equal(worker.TrustBundle(KubernetesCA), s.TrustBundle(KubernetesCA)) {
		t.Errorf("a worker that joined by hand trusts something else: %v", err)
	}
}

func TestExtensionUnderACompanyCanBeRepeated(t *testing.T) {
	c, holder := testCluster(), pkitest.Root(t, testNow).Intermediate(t, "cluster", testNow)
	s, end := createUnder(t, holder, c), testNow.AddDate(6, 0, 0)
	text := holder.Renewed(t, end).Chain()
	chain, err := ParseCompanyChain(text)
	must(t, err)
	for _, isFirst := range []bool{true, false} {
		if !chain.Suffices(s, testNow) {
			t.Fatalf("the renewed certificate does not suffice (first run: %v)", isFirst)
		}
		if changed, err := s.Extend(c.PKI.CALifetime, text, testNow); err != nil || changed != isFirst {
			t.Errorf("Extend() = %v, %v, want %v", changed, err, isFirst)
		}
	}
	if chain.Suffices(s, end.AddDate(0, -1, 0)) {
		t.Error("a certificate that ends in a month counts as extended")
	}
}

func TestConstraintsAreReviewed(t *testing.T) {
	c, root := testCluster(), pkitest.Root(t, testNow)
	open := createUnder(t, root.Intermediate(t, "prod", testNow), c)
	narrow := createUnder(t, root.Intermediate(t, "prod", testNow, permit(apiServerDomains...)), c)
	warnings := func(s *Set, now time.Time) string { return strings.Join(s.NewestChain().Warnings(year, now), "\n") }
	if !strings.Contains(warnings(open, testNow), "no name constraints") || warnings(narrow, testNow)+warnings(create(t, c), testNow) != "" {
		t.Error("another CA than the one without constraints is named")
	}
	if got := warnings(narrow, testNow.AddDate(4, 6, 0)); !strings.Contains(got, "ends on") {
		t.Errorf("a CA that ends before its certificates gets the warnings %q", got)
	}
	c.PKI.ExtraSANs = append(c.PKI.ExtraSANs, "k8s.example.org", "192.0.2.1")
	if got := narrow.RefusedNames(c, testNow); !slices.Equal(got, []string{"192.0.2.1", "k8s.example.org"}) || open.RefusedNames(c, testNow) != nil {
		t.Errorf("the refused names are %q", got)
	}
}

func TestTokensOfANamedIssuerAreSignedWithRSA(t *testing.T) {
	c := testCluster()
	s := create(t, c)
	c.PKI.NamesIssuer = true
	before := s.SignsTokensWithRSA()
	must(t, s.BeginRotation([]Key{KeyServiceAccount}, c.PKI, testNow))
	if before || !s.SignsTokensWithRSA() || !create(t, c).SignsTokensWithRSA() {
		t.Error("only the keys that were made with the issuer should be RSA")
	}
}
