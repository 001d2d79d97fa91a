package config

import (
	"net/netip"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// PKI is the pki block: the key algorithm, lifetimes and extra names of the cluster's certificates.
type PKI struct {
	Algorithm  string // ecdsa-p256 | rsa-2048 | rsa-3072 | rsa-4096
	CALifetime time.Duration
	Lifetime   time.Duration // of the certificates that the CAs sign
	ExtraSANs  []string      // more names and addresses for the API server's certificate
}

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// DefaultPKI returns the defaults of the pki block.
func DefaultPKI() PKI { return PKI{Algorithm: "ecdsa-p256", CALifetime: 10 * year, Lifetime: year} }

func readPKI(s hclfile.Section) PKI {
	p := DefaultPKI()
	p.Algorithm = s.Choice("algorithm", p.Algorithm, "ecdsa-p256", "rsa-2048", "rsa-3072", "rsa-4096")
	ca, caOK := s.Duration("ca_lifetime", 10*time.Minute, 100*year)
	if caOK {
		p.CALifetime = ca
	}
	leaf, leafOK := s.Duration("lifetime", 10*time.Minute, 100*year)
	if leafOK {
		p.Lifetime = leaf
	}
	if (caOK || !s.Has("ca_lifetime")) && (leafOK || !s.Has("lifetime")) && p.Lifetime > p.CALifetime {
		at := s.At("lifetime")
		if !leafOK {
			at = s.At("ca_lifetime")
		}
		s.Errorf(at, "Certificates would outlive their CA", "lifetime is %s and ca_lifetime is %s; a certificate is worth nothing once its CA has ended. Make ca_lifetime the longer.", hclfile.FormatDuration(p.Lifetime), hclfile.FormatDuration(p.CALifetime))
	}
	names, _ := s.List("extra_sans")
	for _, n := range names {
		address, err := netip.ParseAddr(n.Value)
		if address.Zone() != "" {
			s.Errorf(n.At, "Bad certificate name", "A certificate cannot hold the zone of an address. Write %q.", address.WithZone(""))
			continue
		}
		isName := !numeric(n.Value) && (len(validation.IsDNS1123Subdomain(n.Value)) == 0 || len(validation.IsWildcardDNS1123Subdomain(n.Value)) == 0)
		if err != nil && !isName {
			s.Errorf(n.At, "Bad certificate name", "%q is neither an IP address nor a DNS name in lower case, such as api.example.com or *.example.com.", n.Value)
			continue
		}
		p.ExtraSANs = append(p.ExtraSANs, n.Value)
	}
	return p
}

func (w writer) pki(p PKI) {
	w.settings("pki", func(b writer) {
		b.text("algorithm", p.Algorithm)
		b.duration("ca_lifetime", p.CALifetime)
		b.duration("lifetime", p.Lifetime)
		b.texts("extra_sans", p.ExtraSANs)
	})
}
