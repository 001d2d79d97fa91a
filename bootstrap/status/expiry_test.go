package status

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestEndOfLife(t *testing.T) {
	known := kubeversion.ParseList("1.29.4 end-of-life\n1.30.12\n")
	for _, test := range []struct {
		file, node string
		notice     bool
	}{
		{"1.29.2", "1.29.2", true},
		{"1.29.2", "", true},
		{"1.30.1", "1.29.2", true},
		{"1.30.1", "1.30.1", false},
		{"1.30.1", "", false},
	} {
		got := endOfLife(known, &status.Status{Kubernetes: test.file, Nodes: []status.Node{{Version: test.node}}})
		if test.notice != (got != "") || test.notice && !strings.HasSuffix(got, "Upgrade to 1.30.12.") {
			t.Errorf("%+v: %q", test, got)
		}
	}
}
