//go:build linux

package lab

import (
	"strings"
	"testing"
)

func TestLabsOfOtherVersionsAreRefused(t *testing.T) {
	for _, version := range []int{stateVersion - 1, stateVersion + 1} {
		l := &Lab{dir: t.TempDir(), state: state{Version: version}}
		if err := l.save(); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(l.dir); err == nil || !strings.Contains(err.Error(), "with the slipway that made it") {
			t.Errorf("version %d: %v", version, err)
		}
	}
}
