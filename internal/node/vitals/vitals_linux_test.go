package vitals

import (
	"slices"
	"testing"
)

func TestDirectivesShowOnlyLimits(t *testing.T) {
	got := directives(`[Service]
LimitNOFILE=64
# Old=hunter2
Environment=HTTPS_PROXY=me:hunter2@proxy \
; a comment does not end the line
  MemoryPassword=hunter2
ExecStartPre = /bin/login hunter2
CPUQuota=5%
`)
	if want := []string{"LimitNOFILE=64", "Environment", "ExecStartPre", "CPUQuota=5%"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
