package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func withNetwork(settings string) []byte {
	return []byte("cluster \"a\" { kubernetes = \"" + kubeversion.Default() + "\" }\nnode \"cp\" {\nrole = \"control-plane\"\naddress = \"10.0.0.1\"\n}\nnetwork {\n" + strings.ReplaceAll(settings, ";", "\n") + "\n}\n")
}

func TestOtherNetworkReadsBackEqual(t *testing.T) {
	for settings, usual := range map[string]bool{`plugin = false`: true, `plugin = false; proxy = false; pods = false`: false} {
		c := reload(t, withNetwork(settings))
		if n := c.Network; n.HasOwnPlugin() || n.EnforcesPolicies() || n.Backend != "" || n.HasProxy() != usual || n.Pods.IsValid() != usual {
			t.Errorf("%s: %+v", settings, n)
		}
		if diff := cmp.Diff(c, reload(t, Write(c)), same()); diff != "" {
			t.Errorf("%s: %s", settings, diff)
		}
	}
}

func TestRestrictWithoutPodRange(t *testing.T) {
	text := string(withNetwork(`plugin = false; pods = false`)) + "firewall {\nrestrict = true\n}\n"
	refused(t, source(t, text), LoadOptions{}, "Unknown range of pods", "In a new cluster", "remove restrict")
}

func TestSettingsMustSuitThePlugin(t *testing.T) {
	for settings, want := range map[string]string{
		`plugin = false; policies = true`:   "Setting of slipway-network",
		`plugin = "cilium"`:                 "Unknown plugin",
		`proxy = false`:                     "Services need a proxy",
		`pods = false`:                      "Pods need a range",
		`plugin = false; backend = "vxlan"`: "Setting of slipway-network",
	} {
		if _, err := ReadStored("it", withNetwork(settings), LoadOptions{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
