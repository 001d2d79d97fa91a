package components

import (
	"encoding/base64"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

const oddPassword = "a:\"b\" \\ \xe4"

// withLogins has Docker Hub with a login and two mirrors, one of which has a login of its own.
func withLogins(t *testing.T, name string) *Input {
	t.Helper()
	in := load(t, name)
	in.Cluster.Registries = []config.Registry{
		{Host: "docker.io", User: "ann", Mirrors: []string{"https://open.example.com", "https://own.example.com:5000/v2/hub"}},
		{Host: "own.example.com:5000", User: "bob"},
		{Host: "unknown.example.com", User: "eve"},
	}
	in.Logins.Registries = map[string]string{"docker.io": oddPassword, "own.example.com:5000": "hunter2"}
	return in
}

func TestLoginIsOnlyForItsHost(t *testing.T) {
	in := withLogins(t, "vip")
	for _, r := range in.Cluster.Registries {
		if hosts := string(in.file(t, "w-1", "/etc/containerd/certs.d/"+r.Host+"/hosts.toml")); strings.Contains(hosts, "header") {
			t.Errorf("got a header, which is sent unasked, for %s:\n%s", r.Host, hosts)
		}
	}
	var file struct {
		Plugins map[string]struct {
			Registry struct {
				Configs map[string]struct{ Auth struct{ Auth string } }
			}
		}
	}
	if err := toml.Unmarshal(in.file(t, "w-1", layout.RegistryLogins), &file); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for host, c := range file.Plugins["io.containerd.cri.v1.images"].Registry.Configs {
		login, _ := base64.StdEncoding.DecodeString(c.Auth.Auth)
		got[host] = string(login)
	}
	if want := map[string]string{"registry-1.docker.io": "ann:" + oddPassword, "own.example.com:5000": "bob:hunter2"}; !maps.Equal(got, want) {
		t.Errorf("got the logins %q, want %q", got, want)
	}
}

func TestLoginsAreASecretInputOfContainerd(t *testing.T) {
	in, id := withLogins(t, "balancer-nodes"), node.KindFile.ID(layout.RegistryLogins)
	state := in.state(t, "w-1")
	if f := state[string(id)].File; f == nil || !f.Secret || f.Mode != 0o600 {
		t.Errorf("got %+v, want a secret file of mode 0600", f)
	}
	if inputs := state[string(node.ContainerdUnitID)].Unit.RestartOn; !slices.Contains(inputs, id) {
		t.Errorf("containerd restarts for %q, want also for the logins", inputs)
	}
	if _, has := in.state(t, "lb-1")[string(id)]; has {
		t.Error("a load balancer gets the logins")
	}
}

func TestPasswordIsFoundAgain(t *testing.T) {
	in := withLogins(t, "vip")
	header := func(login string) string {
		return `Authorization = "Basic ` + base64.StdEncoding.EncodeToString([]byte(login)) + "\"\n"
	}
	const mirror = "[host.\"https://own.example.com:5000\".header]\n"
	for name, files := range map[string]map[string]string{
		"logins": {layout.RegistryLogins: string(in.file(t, "w-1", layout.RegistryLogins))},
		"earlier version": {
			"/etc/containerd/certs.d/docker.io/hosts.toml":            "[header]\n" + header("ann:"+oddPassword) + mirror + header("bob:hunter2"),
			"/etc/containerd/certs.d/own.example.com:5000/hosts.toml": "[header]\n" + header("bob:hunter2"),
			"/etc/containerd/certs.d/unknown.example.com/hosts.toml":  mirror + header("bob:hunter2"),
		},
	} {
		for _, r := range in.Cluster.Registries {
			got, err := InstalledPassword(r, func(path string) ([]byte, error) {
				if text, ok := files[path]; ok {
					return []byte(text), nil
				}
				return nil, fs.ErrNotExist
			})
			if want := in.Logins.Registries[r.Host]; err != nil || got != want {
				t.Errorf("%s, %s: got %q, %v; want %q", name, r.Host, got, err, want)
			}
		}
	}
}
