package desired

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
)

func TestIssuerWithoutSchemeGetsAWarning(t *testing.T) {
	got := strings.Join(IssuerWarnings(&config.Cluster{Issuer: "oidc.example.com"}, nil), "\n")
	if !strings.Contains(got, "https://") {
		t.Errorf("the warnings are %q", got)
	}
}
