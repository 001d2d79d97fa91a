package kubeconfig

import (
	"net/url"
	"strings"
	"testing"

	"golang.org/x/net/http/httpproxy"

	"github.com/slipway/slipway/pki"
)

func TestProgramsReachTheClusterWithoutProxy(t *testing.T) {
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "harbor.example.com")
	for _, server := range []string{"10.0.0.100:6443", "[fd00::100]:6443", "api.example.com:443"} {
		text, err := pki.AdminKubeconfig("prod", "https://"+server, nil, "/state")
		if err != nil {
			t.Fatal(err)
		}
		path, err := keep(t.TempDir(), text)
		if err != nil {
			t.Fatal(err)
		}
		config := httpproxy.Config{HTTPSProxy: "http://proxy:3128"}
		for _, entry := range command("kubectl", path, nil).Environ() {
			if hosts, ok := strings.CutPrefix(entry, "NO_PROXY="); ok {
				config.NoProxy = hosts
			}
		}
		for host, want := range map[string]bool{server: false, "harbor.example.com": false, "charts.example.com": true} {
			if proxy, err := config.ProxyFunc()(&url.URL{Scheme: "https", Host: host}); err != nil || (proxy != nil) != want {
				t.Errorf("%s is reached through %v, %v", host, proxy, err)
			}
		}
	}
}
