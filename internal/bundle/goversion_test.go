package bundle

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle/release"
)

func TestBuildWarnsOfACVEedGo(t *testing.T) {
	var warned atomic.Bool
	sink := event.SinkFunc(func(e event.Event) {
		if e.Kind == event.Warning && strings.Contains(e.Message, "pinned release of Go") {
			warned.Store(true)
		}
	})
	d, out := newTiny(t), filepath.Join(t.TempDir(), "tiny.bundle")
	if _, err := build(t.Context(), Options{Kubernetes: "1.2.3", Distro: d.distro, Cache: sharedCache, Output: out}, d.recipe(), d.unpack, sink); err != nil {
		t.Fatal(err)
	}
	compiler := open(t, out).Manifest().Go
	if vulnerable := release.CheckGo(compiler) != nil; warned.Load() != vulnerable {
		t.Errorf("%s is vulnerable: %t; build warned: %t", compiler, vulnerable, warned.Load())
	}
}
