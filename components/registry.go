package components

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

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
	Mirrors   []registryHost
}

// registries is how containerd reaches registries. It reads these files for every image, so nothing restarts. A load
// balancer runs nothing but the bundle's images.
func (in *Input) registries(n config.Node) ([]node.Resource, error) {
	if n.Role == config.LoadBalancer {
		return nil, nil
	}
	var out []node.Resource
	for _, r := range in.Cluster.Registries {
		out = append(out, dir(path.Dir(hostsFile(r)), 0o755))
		if r.CA != "" {
			out = append(out, textFile(authorityOf(r), 0o644, []byte(r.CA)))
		}
		text, err := templates.Render("hosts.toml", in.registryHosts(r))
		if err != nil {
			return nil, err
		}
		// The file that this replaces may have a login, which a plan would show as what is removed.
		out = append(out, secretFile(hostsFile(r), text))
	}
	return out, nil
}

func hostsFile(r config.Registry) string { return path.Join(layout.Registries, r.Host, "hosts.toml") }

func authorityOf(r config.Registry) string {
	if r.CA == "" {
		return ""
	}
	return path.Join(layout.Registries, r.Host, "ca.crt")
}

// registryHosts is the registry itself, which is asked last, and its mirrors. A mirror without a block has r's CA.
func (in *Input) registryHosts(r config.Registry) registryHost {
	own := registryHost{Server: "https://" + r.Server(), CA: authorityOf(r)}
	for _, mirror := range r.Mirrors {
		m := registryHost{Server: mirror, CA: own.CA}
		if u, err := url.Parse(mirror); err == nil {
			m.WholePath = strings.Trim(u.Path, "/") != ""
		}
		if block, found := in.Cluster.MirrorBlock(mirror); found {
			m.CA = authorityOf(block)
		}
		own.Mirrors = append(own.Mirrors, m)
	}
	return own
}

// registryLogins returns the file with the logins whose passwords are known, if there are any. containerd reads it at
// its start. It uses a login when that host asks for one, unless the pod has a pull secret for the image.
//
// containerd calls registry.configs deprecated, but nothing else ties a login to a host that asks. A header in hosts.toml
// is sent unasked, which some registries refuse. A login in the kubelet's config.json goes to every mirror that asks.
// https://github.com/containerd/containerd/blob/v2.4.3/internal/cri/server/images/image_pull.go
func (in *Input) registryLogins(n config.Node) ([]node.Resource, error) {
	logins := map[string]string{}
	for _, r := range in.Cluster.Registries {
		if password := in.Logins.Registries[r.Host]; r.User != "" && password != "" {
			logins[r.Server()] = base64.StdEncoding.EncodeToString([]byte(r.User + ":" + password))
		}
	}
	if len(logins) == 0 || n.Role == config.LoadBalancer {
		return nil, nil
	}
	text, err := templates.Render("logins.toml", logins)
	return []node.Resource{secretFile(layout.RegistryLogins, text)}, err
}

// InstalledPassword returns the password of r that an apply has left in the files of a machine, or "" if there is none.
func InstalledPassword(r config.Registry, readFile func(path string) ([]byte, error)) (string, error) {
	login, err := readSetting(readFile, layout.RegistryLogins, "plugins", "io.containerd.cri.v1.images", "registry", "configs", r.Server(), "auth", "auth")
	if err != nil {
		return "", err
	}
	header, err := readSetting(readFile, hostsFile(r), "header", "Authorization") // where earlier versions have stored it
	if err != nil {
		return "", err
	}
	decoded, err := base64.StdEncoding.DecodeString(cmp.Or(login, strings.TrimPrefix(header, "Basic ")))
	if err != nil {
		return "", nil //nolint:nilerr // a damaged file has no password
	}
	_, password, _ := strings.Cut(string(decoded), ":")
	return password, nil
}

// readSetting returns a string from a TOML file. It returns "" if the file is missing or damaged, or lacks that string.
func readSetting(readFile func(path string) ([]byte, error), file string, keys ...string) (value string, _ error) {
	text, err := readFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the logins of registries: %w", err)
	}
	var fields map[string]any
	if toml.Unmarshal(text, &fields) == nil {
		value, _, _ = unstructured.NestedString(fields, keys...)
	}
	return value, nil
}
