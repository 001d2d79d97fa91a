package config

import (
	"net/netip"
	"net/url"
	"regexp"
	"slices"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Proxy is the proxy block: the HTTP proxy through which nodes pull images. The zero value means no proxy. For
// kube-proxy, see [Network].
type Proxy struct {
	HTTP    string   // URL for http:// addresses
	HTTPS   string   // URL for https:// addresses
	NoProxy []string // hosts, addresses and ranges that bypass the proxy, in addition to the cluster's own
}

func readProxy(s hclfile.Section) (p Proxy) {
	p.HTTP, p.HTTPS = proxyURL(s, "http_proxy"), proxyURL(s, "https_proxy")
	direct, _ := s.List("no_proxy")
	for _, it := range direct {
		if !validNoProxy(it.Value) {
			s.Errorf(it.At, "Bad exception", "%q is nothing that a proxy can be left out for: expected a host, a domain such as .example.com, an address or a range, each as a text of its own.", it.Value)
			continue
		}
		p.NoProxy = append(p.NoProxy, it.Value)
	}
	if s.Block != nil && !s.Has("http_proxy") && !s.Has("https_proxy") {
		s.Errorf(s.Head(), "No proxy", "Set http_proxy, https_proxy or both, such as https_proxy = \"http://proxy.example.com:3128\".")
	}
	return p
}

func proxyURL(s hclfile.Section, name string) string {
	text, ok := s.Text(name)
	if !ok {
		return ""
	}
	u, err := url.Parse(text)
	isOrigin := err == nil && text == u.Scheme+"://"+u.Host && validHostPort(u.Host)
	switch {
	case err == nil && u.User != nil:
		s.Errorf(s.At(name), "Secret in the file", "The address holds a name or a password, and everybody on a machine can read this setting. Let the proxy know the machines by their addresses.")
	case !isOrigin || !slices.Contains([]string{"http", "https", "socks5"}, u.Scheme):
		s.Errorf(s.At(name), "Bad proxy", "Expected http://HOST:PORT, such as http://proxy.example.com:3128.")
	}
	return text
}

var domain = regexp.MustCompile(`^(\*?\.)?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?(:[0-9]+)?$`)

// validNoProxy reports whether containerd understands an exception. It would silently overlook others.
func validNoProxy(text string) bool {
	if _, err := netip.ParsePrefix(text); err == nil {
		return true
	}
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Zone() == "" || validHost(text) // netip takes any text for a zone
	}
	return domain.MatchString(text)
}

func (w writer) proxy(p Proxy) {
	w.settings("proxy", func(b writer) {
		b.text("http_proxy", p.HTTP)
		b.text("https_proxy", p.HTTPS)
		b.texts("no_proxy", p.NoProxy)
	})
}
