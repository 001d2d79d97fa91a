package verify

import (
	"errors"
	"slices"
	"testing"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

func TestNoBundleIsNoFault(t *testing.T) {
	o := Options{FindBundle: func(string) (*bundle.Bundle, error) { return nil, errors.New("none") }}
	_, err := new(Rehearser).Settings(t.Context(), o, &components.Input{Cluster: new(config.Cluster)}, kube.StorageFormats{})
	if _, ok := errors.AsType[*NoPlaceError](err); !ok {
		t.Errorf("%T: %[1]v", err)
	}
}

func TestMemoryIsLeftToEtcd(t *testing.T) {
	const database = 2 << 30
	alone := memoryNeeded(database, false, false)
	if beside := memoryNeeded(database, false, true); beside <= alone+database {
		t.Errorf("%d bytes alone, and %d beside etcd", alone, beside)
	}
	if inMemory := memoryNeeded(database, true, false); inMemory < alone+copies*database {
		t.Errorf("%d bytes with files on a disk, and %d with files in memory", alone, inMemory)
	}
}

func TestUsesKMS(t *testing.T) {
	for provider, want := range map[string]bool{
		"identity: {}": false, "kms: {apiVersion: v2, name: vault, endpoint: 'unix:///run/kms/plugin.sock'}": true,
	} {
		if UsesKMS([]byte("resources: [{resources: [configmaps], providers: [{"+provider+"}, {identity: {}}]}]")) != want {
			t.Errorf("%s: not %t", provider, want)
		}
	}
}

func TestTheFlagIsNamed(t *testing.T) {
	c := &config.Cluster{Flags: map[string]map[string]string{
		layout.APIServer: {"audit-log-format": "sideways", "runtime-config": "batch/v9=true", "event-ttl": "1"},
	}}
	for log, want := range map[string][]string{
		"I1 a\nE1 run.go:72] \"command failed\" err=<\n\tinvalid audit log format x,\n\tand 1 more\n >":         {"--audit-log-format"},
		"Usage: --event-ttl\nError: invalid argument \"sideways\"\n":                                            {"--audit-log-format"},
		"invalid value \"1\" for flag -event-ttl: parse error\nUsage:\n  --runtime-config":                      {"--event-ttl"},
		`{"level":"warn","msg":"runtime-config","error":"--event-ttl[1] is \"short\"","stacktrace":"x"}` + "\n": {"--event-ttl"},
		"panic: no reason\n\ngoroutine 1:\n\tevent-ttl.go":                                                      {"--audit-log-format", "--event-ttl", "--runtime-config"},
	} {
		if got := suspects(c, layout.APIServer, lastLine([]byte(log))); !slices.Equal(got, want) {
			t.Errorf("%q: %q", log, got)
		}
	}
}
