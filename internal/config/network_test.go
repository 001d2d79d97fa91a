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
	for settings, usual := range map[string]bool{`plugin = "none"`: true, `plugin = "none"; proxy = "none"; pods = "none"`: false} {
		c := reload(t, withNetwork(settings))
		if n := c.Network; n.HasFlannel() || n.EnforcesPolicies() || n.Backend != "" || n.HasProxy() != usual || n.Pods.IsValid() != usual {
			t.Errorf("%s: %+v", settings, n)
		}
		if diff := cmp.Diff(c, reload(t, Write(c)), same()); diff != "" {
			t.Errorf("%s: %s", settings, diff)
		}
	}
}

func TestSettingsMustSuitThePlugin(t *testing.T) {
	for settings, want := range map[string]string{
		`plugin = "none"; policies = true`:   "Setting of flannel",
		`plugin = "cilium"`:                  "Unknown plugin",
		`proxy = "none"`:                     "Services need a proxy",
		`pods = "none"`:                      "Pods need a range",
		`plugin = "none"; backend = "vxlan"`: "Setting of flannel",
	} {
		if _, err := ReadStored("it", withNetwork(settings), LoadOptions{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
