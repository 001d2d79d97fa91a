package network

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestAdoptNetwork: pods keep their addresses, none is given twice, and what pods are given from now on is ours.
func TestAdoptNetwork(t *testing.T) {
	m := nodetest.New(t)
	if err := Adopt(context.Background(), m); err != nil {
		t.Errorf("without any network: %v", err)
	}
	nodetest.Write(t, m, "/etc/cni/net.d/10-flannel.conflist", `{"name": "cbr0", "plugins": []}`)
	if err := Adopt(context.Background(), m); err == nil || !nodetest.Has(m, "/etc/cni/net.d/10-flannel.conflist") {
		t.Errorf("without ours beside it: %v", err)
	}
	nodetest.Write(t, m, "/etc/cni/net.d/10-slipway.conflist", "{}")
	for name, text := range map[string]string{"10.244.1.2": "pod a\neth0", "10.244.1.3": "pod b\neth0", "last_reserved_ip.0": "10.244.1.3", "lock": ""} {
		nodetest.Write(t, m, "/var/lib/cni/networks/cbr0/"+name, text)
	}
	nodetest.Write(t, m, "/run/cni/networks/slipway/10.244.1.3", "pod c\neth0")
	for range 2 {
		if err := Adopt(context.Background(), m); err != nil {
			t.Fatal(err)
		}
	}
	got := map[string]string{}
	list, err := filepath.Glob(m.Path("/run/cni/networks/slipway/*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range list {
		got[filepath.Base(path)] = nodetest.Read(t, m, strings.TrimPrefix(path, m.Root))
	}
	if d := cmp.Diff(map[string]string{"10.244.1.2": "pod a\neth0", "10.244.1.3": "pod c\neth0", "last_reserved_ip.0": "10.244.1.3"}, got); d != "" {
		t.Error(d)
	}
	if nodetest.Has(m, "/etc/cni/net.d/10-flannel.conflist") || !nodetest.Has(m, "/etc/cni/net.d/10-flannel.conflist.replaced-by-slipway") {
		t.Error(nodetest.Tree(t, m))
	}
}
