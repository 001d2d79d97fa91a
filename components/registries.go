package components

import (
	"encoding/base64"
	"net/url"
	"path"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// registryHost is one server that images come from, as hosts.toml describes it.
type registryHost struct {
	Server    string // URL
	WholePath bool   // the URL has the path of the API, to which nothing is added
	CA        string // path of certificates, or ""
	Login     string // value of the Authorization header, or ""
	Mirrors   []registryHost
}

// registries is how containerd reaches registries. It reads these files for every image, so nothing restarts. A load balancer runs nothing but
// the bundle's images, and gets no passwords.
func (in *Input) registries(n config.Node) ([]node.Resource, error) {
	if n.Role == config.LoadBalancer {
		return nil, nil
	}
	var out []node.Resource
	for _, r := range in.Cluster.Registries {
		out = append(out, dir(path.Dir(HostsFile(r.Host)), 0o755))
		if r.CA != "" {
			out = append(out, textFile(authorityOf(r), 0o644, []byte(r.CA)))
		}
		text, err := templates.Render("hosts.toml", in.registryHosts(r))
		if err != nil {
			return nil, err
		}
		// Secret also without a login: it may have had one, which a plan would show as what is removed.
		out = append(out, secretFile(HostsFile(r.Host), text))
	}
	return out, nil
}

// HostsFile returns the path of containerd's hosts.toml for the registry with that host name.
func HostsFile(registry string) string { return path.Join(layout.Registries, registry, "hosts.toml") }

func authorityOf(r config.Registry) string {
	if r.CA == "" {
		return ""
	}
	return path.Join(layout.Registries, r.Host, "ca.crt")
}

// registryHosts is the registry itself, which is asked last, and its mirrors. What the file says of the registry holds for its mirrors, too, unless
// they have blocks of their own.
func (in *Input) registryHosts(r config.Registry) registryHost {
	server := "https://" + r.Host
	if r.Host == "docker.io" {
		server = "https://registry-1.docker.io"
	}
	own := registryHost{Server: server, CA: authorityOf(r), Login: in.login(r)}
	for _, mirror := range r.Mirrors {
		m, settings := registryHost{Server: mirror}, in.Cluster.MirrorSettings(r, mirror)
		if u, err := url.Parse(mirror); err == nil {
			m.WholePath = strings.Trim(u.Path, "/") != ""
		}
		m.CA, m.Login = authorityOf(settings), in.login(settings)
		own.Mirrors = append(own.Mirrors, m)
	}
	return own
}

// login is what a registry is told with every question, and the server that gives out its tokens, too. It is "" where no password is known.
func (in *Input) login(r config.Registry) string {
	password := in.Logins.Registries[r.Host]
	if r.User == "" || password == "" {
		return ""
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(r.User+":"+password))
}

// ParseRegistryPassword returns the password of the registry's own login in a hosts.toml, and ignores those of mirrors. It returns
// "" if there is none, or if the file does not parse.
func ParseRegistryPassword(hosts []byte) string {
	var file struct{ Header map[string]any }
	if err := toml.Unmarshal(hosts, &file); err != nil {
		return ""
	}
	header, _ := file.Header["Authorization"].(string)
	login, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(header, "Basic "))
	if err != nil {
		return ""
	}
	_, password, _ := strings.Cut(string(login), ":")
	return password
}
