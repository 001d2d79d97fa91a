package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Forward is a forward block in the dns block: CoreDNS forwards queries for Domain to Servers.
type Forward struct {
	Domain  string   // [RootDomain] for all names without a block of their own
	Servers []string // IP addresses, each with an optional port
}

// RootDomain is the label of the forward block that replaces the machines' resolvers.
const RootDomain = "."

// UsesResolvers reports whether Slipway's CoreDNS asks the machines' resolvers for names outside the cluster.
func (c *Cluster) UsesResolvers() bool {
	return !c.NoCoreDNS && !slices.ContainsFunc(c.Forwards, func(f Forward) bool { return f.Domain == RootDomain })
}

const maxServers = 15 // CoreDNS's limit for one domain

// readForwards reads the forward blocks. It rejects domains that overlap the cluster's own.
func readForwards(s hclfile.Section, cluster Network) (forwards []Forward) {
	if s.Block == nil {
		return nil
	}
	seen := map[string]bool{}
	for _, b := range s.Block.All("forward") {
		f, own := Forward{Domain: cmp.Or(strings.TrimSuffix(b.Label, "."), b.Label)}, s.Of(b)
		switch wrong := validation.IsDNS1123Subdomain(f.Domain); {
		case b.Unlabelled():
		case len(wrong) > 0 && f.Domain != RootDomain:
			s.Errorf(b.LabelRange, "Bad domain", "%q is not a DNS domain: expected lower-case names joined by dots, such as corp.example.com, or \".\" for all other names.", b.Label)
		case cluster.answers(f.Domain) != "":
			s.Errorf(b.LabelRange, "Domain of the cluster's own", "Only the cluster knows the names of %s, and some of them are in %s. Forward another domain.", cluster.answers(f.Domain), f.Domain)
		case seen[f.Domain]:
			s.Errorf(b.LabelRange, "Second forward block of that name", "%s is forwarded already. Write all its servers into one block.", f.Domain)
		}
		seen[f.Domain] = true
		servers, ok := own.List("servers")
		if ok && (len(servers) == 0 || len(servers) > maxServers) {
			s.Errorf(own.At("servers"), "Bad number of servers", "Expected 1 to %d.", maxServers)
		}
		for _, it := range servers {
			if problem := checkNameServer(it.Value); problem != "" {
				s.Errorf(it.At, "Bad server", "%s", problem)
			} else if a, err := netip.ParseAddr(strings.TrimSuffix(it.Value, ":53")); err == nil && f.Domain == RootDomain && a == cluster.DNSAddress() {
				s.Errorf(it.At, "Bad server", "%s is CoreDNS itself, so queries would go in a circle. Name a server outside the cluster.", a)
			} else if slices.Contains(f.Servers, it.Value) {
				s.Errorf(it.At, "Bad server", "%s is there twice.", it.Value)
			}
			f.Servers = append(f.Servers, it.Value)
		}
		forwards = append(forwards, f)
	}
	return forwards
}

// DNSAddress returns the cluster IP of the DNS Service, which is the tenth address of the Service range.
func (n Network) DNSAddress() netip.Addr {
	a := n.Services.Masked().Addr()
	for range 10 {
		a = a.Next()
	}
	return a
}

// answers returns "Services" or "pods" if domain contains their DNS names, including reverse names. Otherwise it
// returns "".
func (n Network) answers(domain string) string {
	if under(domain, n.DNS) || under(n.DNS, domain) {
		return "Services"
	}
	zone := reverseRange(domain)
	switch {
	case domain == "arpa" || slices.ContainsFunc(n.ServiceRanges(), zone.Overlaps):
		return "Services"
	case slices.ContainsFunc(n.PodRanges(), zone.Overlaps):
		return "pods"
	}
	return ""
}

// under reports whether name is domain or in it.
func under(name, domain string) bool { return strings.HasSuffix("."+name, "."+domain) }

// reverseRange is the range of the addresses whose names are in domain: 10.20.0.0/16 for 20.10.in-addr.arpa. It is the
// zero Prefix for any domain that is not of this kind.
func reverseRange(domain string) netip.Prefix {
	var address string
	var bits int
	if rest, ok := strings.CutSuffix("."+domain, ".in-addr.arpa"); ok {
		octets := strings.Split(rest, ".")[1:]
		slices.Reverse(octets)
		bits = 8 * len(octets)
		address = strings.Join(append(octets, "0", "0", "0", "0")[:4], ".")
	} else if rest, ok := strings.CutSuffix("."+domain, ".ip6.arpa"); ok {
		digits := strings.Split(rest, ".")[1:]
		slices.Reverse(digits)
		bits = 4 * len(digits)
		all := strings.Join(digits, "") + strings.Repeat("0", 32)
		for i := 0; i < 32; i += 4 {
			address += ":" + all[i:i+4]
		}
		address = address[1:]
	}
	p, err := netip.ParsePrefix(fmt.Sprintf("%s/%d", address, bits))
	if err != nil {
		return netip.Prefix{}
	}
	return p
}

// checkNameServer returns why text is not the address of a name server, or "" if it is.
func checkNameServer(text string) (problem string) {
	host := text
	if h, _, err := net.SplitHostPort(text); err == nil && validHostPort(text) {
		host = h
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return fmt.Sprintf("%q is no IP address: expected one, with a port if it is not 53, such as 10.0.0.53 or 10.0.0.53:5353.", text)
	}
	if a.Is4() && a.IsLinkLocalUnicast() {
		return "" // clouds have name servers there, for all machines
	}
	return unusable(a)
}

func (w writer) dns(c *Cluster) {
	w.settings("dns", func(b writer) {
		b.disabled(c.NoCoreDNS)
		for _, f := range c.Forwards {
			b.block("forward", f.Domain).texts("servers", f.Servers)
		}
	})
}
