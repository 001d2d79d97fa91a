package resource_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

const readerManifest = layout.Manifests + "/reader.yaml"

// readerState has a file with that content, a static pod that reads it, and one that does not.
func readerState(content string) node.State {
	input, reader := nodetest.File("/etc/input", content), nodetest.File(readerManifest, "a pod")
	reader.File.RestartOn = []node.ResourceID{input.ID()}
	return nodetest.State(input, reader, nodetest.File(layout.Manifests+"/other.yaml", "another pod"))
}

func TestEditedInputRestartsItsPod(t *testing.T) {
	m, s := nodetest.New(t), readerState("right")
	convergetest.Converge(t, m, s)
	nodetest.Write(t, m, "/etc/input", "wrong")

	want := []string{"update file /etc/input", "restart file " + readerManifest + ": inputs were edited: file /etc/input"}
	if got := convergetest.Diff(t, m, s); !slices.Equal(got, want) {
		t.Errorf("the diff is %q, want %q", got, want)
	}
	if drift, err := converge.Drift(t.Context(), m); err != nil || len(drift) != 1 {
		t.Errorf("the drift is %+v, %v; want only the input", drift, err)
	}
	// The manifest goes first, so the next run finds it missing wherever this one is killed.
	want = []string{"changed static pod reader ", "changed file /etc/input update", "changed file " + readerManifest + " create"}
	if got := convergetest.Converge(t, m, s); !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

// TestChangedInputRestartsNoPod leaves the restart to the hash in the manifest. A rotation changes ca.crt without
// restarting the balancer.
func TestChangedInputRestartsNoPod(t *testing.T) {
	m := nodetest.New(t)
	convergetest.Converge(t, m, readerState("old"))
	if got := convergetest.Converge(t, m, readerState("new")); len(got) != 1 {
		t.Errorf("the events are %q, want only the input's", got)
	}
}
