package preflight

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
)

func TestHop(t *testing.T) {
	for _, test := range []struct{ from, to, want string }{
		{"1.28.4", "1.28.4", ""},
		{"1.28.4", "1.29.4", ""},
		{"1.28.9", "1.28.10", ""},
		{versiontest.Older(), kubeversion.Default(), `Write kubernetes = "` + versiontest.Previous() + `" first`},
		{"1.20.1", "1.30.3", "does not know the version between"},
		{"1.30.3", "1.29.4", "slipway rollback"},
		{"1.30.10", "1.30.9", "an apply goes up only"},
		{"what", "1.30.1", "cannot be read"},
	} {
		got := UpgradeObstacle(test.from, test.to)
		if test.want == "" && got != "" || !strings.Contains(got, test.want) {
			t.Errorf("%s → %s: %q, want %q", test.from, test.to, got, test.want)
		}
	}
}
