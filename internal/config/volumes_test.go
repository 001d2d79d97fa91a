package config

import (
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// TestTimeThatDeletedVolumesStay: a declaration from before the attribute gets the default, and "off" is stored.
func TestTimeThatDeletedVolumesStay(t *testing.T) {
	cluster := `cluster "a" { kubernetes = "` + kubeversion.Default() + `" }
node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
}
`
	for block, want := range map[string]time.Duration{
		"":                                 7 * 24 * time.Hour,
		`volumes { directory = "/a/b" }`:   7 * 24 * time.Hour,
		`volumes { keep_deleted = "0d" }`:  0,
		`volumes { keep_deleted = "90m" }`: 90 * time.Minute,
	} {
		if got := reload(t, Write(reload(t, []byte(cluster+block)))).Volumes.TimeKept(); got != want {
			t.Errorf("%q: got %s, want %s", block, got, want)
		}
	}
}
