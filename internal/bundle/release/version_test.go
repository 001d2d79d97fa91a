package release

import (
	"runtime/debug"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestBuild(t *testing.T) {
	for name, test := range map[string]struct {
		info debug.BuildInfo
		want Build
	}{
		"a release": {debug.BuildInfo{Main: debug.Module{Version: "v1.2.0"}, Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "e4ae77a"}, {Key: "vcs.time", Value: "2026-12-20T10:15:00Z"}, {Key: "vcs.modified", Value: "false"},
		}}, Build{Version: "v1.2.0", Commit: "e4ae77a", Date: "2026-12-20T10:15:00Z"}},
		"a changed tree": {debug.BuildInfo{Main: debug.Module{Version: "v1.2.0+dirty"}, Settings: []debug.BuildSetting{
			{Key: "vcs.modified", Value: "true"},
		}}, Build{Version: "v1.2.0+dirty", Changed: true}},
		"without git": {debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, Build{Version: "unknown"}},
	} {
		if diff := cmp.Diff(test.want, BuildFromInfo(&test.info)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestCheckGo(t *testing.T) {
	for compiler, good := range map[string]bool{
		"go1.25.14": false, "go1.26.8": false, "go1.26.8-X:nodwarf5": false, "go1.27rc1": false, "go1.27.1": false, "devel +abc": false, "": false,
		"go1.26.9": true, "go1.26.10": true, "go1.26.9 X:nodwarf5": true, "go1.27.2": true, "go1.28.0": true,
	} {
		if err := CheckGo(compiler); (err == nil) != good {
			t.Errorf("%q: %v", compiler, err)
		}
	}
}
