package node

import (
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
)

func TestLoginsEndBeforeContainerdRestarts(t *testing.T) {
	for unit, want := range map[string]bool{layout.ContainerdService: true, layout.KubeletService: false} {
		s := State{Partial: true, Resources: []Resource{{Unit: &Unit{Name: unit}}}}
		if got := s.MayDelete(KindFile.ID(layout.RegistryLogins)); got != want {
			t.Errorf("a partial state with %s may delete the logins: got %t, want %t", unit, got, want)
		}
	}
}
