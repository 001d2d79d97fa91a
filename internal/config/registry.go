package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Registry is a registry block: the mirrors, CA and login for one container image registry.
type Registry struct {
	Host         string   // as it stands in images' names: docker.io, registry.example.com:5000
	Mirrors      []string // URLs that are asked first, in this order
	CA           string   // certificates (PEM) that are trusted beside the machines' own; "" for none
	User         string   // "" for no login
	PasswordFile string   // absolute path on the operator's machine; "" in a stored declaration
	// UnencryptedLogin lets the login go to a mirror on this host that has plain HTTP.
	UnencryptedLogin bool
}

// dockerHub is the name of Docker Hub in image references. Its other host names never appear there.
const dockerHub = "docker.io"

// Server returns the host that answers for r. Only that host gets r's login.
func (r Registry) Server() string {
	if r.Host == dockerHub {
		return "registry-1.docker.io"
	}
	return r.Host
}

func (d *draft) readRegistries(top hclfile.Section) {
	if top.Block == nil {
		return
	}
	hosts, plain := map[string]bool{}, map[hcl.Range]string{} // mirrors over plain HTTP
	for _, b := range top.Block.All("registry") {
		s := top.Of(b)
		if problem := checkRegistry(b.Label); problem != "" && !b.Unlabelled() {
			d.Errorf(b.LabelRange, "Bad registry", "%s.", problem)
		} else if hosts[b.Label] {
			d.Errorf(b.LabelRange, "Second registry block of that name", "There is a registry %q already. Write all its settings into one block.", b.Label)
		}
		hosts[b.Label] = true
		r := Registry{Host: b.Label, CA: authorities(s, "ca")}
		d.readLogin(s, &r)
		mirrors, _ := s.List("mirrors")
		for _, m := range mirrors {
			m.Value = strings.TrimRight(m.Value, "/")
			if problem := checkMirror(m.Value); problem != "" || slices.Contains(r.Mirrors, m.Value) {
				d.Errorf(m.At, "Bad mirror", "%s.", cmp.Or(problem, "It is there twice"))
				continue
			}
			r.Mirrors = append(r.Mirrors, m.Value)
			if strings.HasPrefix(m.Value, "http://") {
				plain[m.At] = m.Value
			}
		}
		d.Registries = append(d.Registries, r)
	}
	for at, mirror := range plain {
		if own, _ := d.MirrorBlock(mirror); own.User != "" && !own.UnencryptedLogin {
			d.Errorf(at, "Login without encryption", "Anybody on the way could read the login of registry %q, since this is plain HTTP. "+
				"Use https://. On a network that you trust, write unencrypted_login = true in that block.", own.Host)
		}
	}
}

// MirrorBlock returns the registry block of the host in the URL mirror, if there is one.
func (c *Cluster) MirrorBlock(mirror string) (_ Registry, found bool) {
	u, err := url.Parse(mirror)
	if err != nil {
		return Registry{}, false
	}
	i := slices.IndexFunc(c.Registries, func(r Registry) bool { return r.Server() == u.Host })
	if i < 0 {
		return Registry{}, false
	}
	return c.Registries[i], true
}

// checkRegistry returns why name is not the host of a registry, or "" if it is.
func checkRegistry(name string) (problem string) {
	const form = "expected its host as in images' names, with a port if they have one, such as docker.io or registry.example.com:5000"
	switch name {
	case "index.docker.io", "registry-1.docker.io", "registry.hub.docker.com", "hub.docker.com":
		return fmt.Sprintf("No image is named after %s: write %s", name, dockerHub)
	}
	if strings.Contains(name, "/") {
		return fmt.Sprintf("%q is more than a registry: %s", name, form)
	}
	if !validHostPort(name) {
		return fmt.Sprintf("%q is no registry: %s", name, form)
	}
	return ""
}

// validHostPort reports whether text is a host, or a host and a port.
func validHostPort(text string) bool {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = text, "443"
		if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
			host = text[1 : len(text)-1]
		} else if strings.Contains(text, ":") {
			return false
		}
	}
	n, err := strconv.Atoi(port)
	return err == nil && n >= 1 && n <= 65535 && strconv.Itoa(n) == port && validHost(host)
}

// checkMirror returns why text is not the URL of a mirror, or "" if it is.
func checkMirror(text string) (problem string) {
	const form = "expected https://HOST, such as https://mirror.example.com:5000"
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return "This is no URL of a registry: " + form
	case u.User != nil:
		return "A login does not belong in the URL. Set user and password_file in a registry block for the mirror's host"
	case !validHostPort(u.Host) || u.RawQuery != "" || u.ForceQuery || strings.Contains(text, "#") || !plainPath(u):
		return "This is no URL of a registry: " + form
	case u.Path != "" && !slices.Contains(strings.Split(u.Path, "/"), "v2"):
		return fmt.Sprintf("A mirror's path is that of its API, which has /v2 in it, such as https://%s/v2%s", u.Host, u.Path)
	}
	return ""
}

// plainPath reports whether a path can be written as it is.
func plainPath(u *url.URL) bool {
	return u.EscapedPath() == u.Path && !strings.ContainsAny(u.Path, `"'\`)
}

func (d *draft) readLogin(s hclfile.Section, r *Registry) {
	user, named := s.Text("user")
	if named && (user == "" || strings.Contains(user, ":") || !hclfile.Printable(user)) {
		d.Errorf(s.At("user"), "Bad user", "Expected the name that the registry knows, without a colon. Leave it out if there is none.")
	}
	r.User = user
	r.UnencryptedLogin, _ = s.Bool("unencrypted_login")
	r.PasswordFile, _ = s.Secret("password_file", "password file", d.opts.ifNeeded(checkPassword))
	if d.Places.RegistryPassword.Empty() && r.PasswordFile != "" {
		d.Places.RegistryPassword = s.At("password_file")
	}
	switch {
	case named && !s.Has("password_file") && !d.opts.OnNode: // a machine has it
		d.Errorf(s.At("user"), "User without a password", "Write the password, or an access token, into a file of mode 0600, and name that in password_file.")
	case s.Has("password_file") && !s.Has("user"):
		d.Errorf(s.At("password_file"), "Password without a user", "Whose password is it? Set user.")
	}
}

func (w writer) registry(r Registry, withPaths bool) {
	b := w.block("registry", r.Host)
	b.texts("mirrors", r.Mirrors)
	b.text("ca", r.CA)
	b.text("user", r.User)
	b.boolean("unencrypted_login", r.UnencryptedLogin)
	if withPaths {
		b.text("password_file", r.PasswordFile)
	}
}
