package components

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// TestOnlySecretsDependOnPasswords changes all passwords. No public file or object may change, so none holds a digest of one.
func TestOnlySecretsDependOnPasswords(t *testing.T) {
	each(t, func(t *testing.T, in *Input, n config.Node) {
		public := func(password string) []byte {
			in.ObjectStore.Credentials = []byte(password)
			in.Logins = Logins{
				Registries: map[string]string{"registry.example.com:5000": password},
				BMCs:       map[string]bmc.BMC{n.Name: {Password: password}}, Routers: map[netip.Addr]string{},
			}
			for _, p := range config.Peers(in.pools()) {
				in.Logins.Routers[p.Router] = password
			}
			s, err := in.State(n)
			if err != nil {
				t.Fatal(err)
			}
			objects, err := in.Objects()
			if err != nil {
				t.Fatal(err)
			}
			text, err := json.Marshal([]any{
				slices.DeleteFunc(s.Resources, func(r node.Resource) bool { return r.File != nil && r.File.Secret }),
				slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Secret" }),
			})
			if err != nil {
				t.Fatal(err)
			}
			return text
		}
		if !bytes.Equal(public("hunter2"), public("hunter3")) {
			t.Error("a public file or object depends on a password")
		}
	})
}

func TestDigestKeysDifferByClusterAndRole(t *testing.T) {
	seen := map[string]bool{"": true}
	for _, in := range []*Input{load(t, "vip"), load(t, "vip")} {
		for _, name := range []string{"cp-1", "w-1"} {
			s, err := in.State(in.declared(t, name))
			if err != nil || seen[string(s.DigestKey)] {
				t.Errorf("%s has the key %x, %v", name, s.DigestKey, err)
			}
			seen[string(s.DigestKey)] = true
		}
	}
}
