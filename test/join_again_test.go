//go:build torture

package test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestRejoinByHand resets a control plane of a cluster that apply has adopted, and joins it again. Then a machine loses
// power, and all machines leave.
func TestRejoinByHand(t *testing.T) {
	b := newByHand(t)
	b.step("init", func(*testing.T) { b.begins() })
	b.step("workers join", func(*testing.T) { b.workersJoin() })
	b.step("control planes join", func(*testing.T) { b.controlPlanesJoin() })
	b.step("apply adopts the cluster", func(*testing.T) { b.adopted(b.all()) })
	b.step("a control plane leaves and joins again", func(*testing.T) { b.rejoins() })
	b.step("the holder of the address loses power", func(*testing.T) { b.losesHolder() })
	b.step("all machines leave", func(*testing.T) { b.leaves("cp-3", "w-2", "cp-2", "w-1", "cp-1") })
}

// rejoins lets a control plane leave the cluster, which was taken over by now, and join it again with what slipway makes on the
// operator's machine; its first try is killed.
func (b *byHand) rejoins() {
	b.by("cp-3", 0, "as it was found", "reset --yes --purge")
	b.unchanged("cp-3", "a reset")
	file := filepath.Join(b.dir, "cluster.hcl")
	printed := b.parseJoin(b.must("token", "create", "--print-join-command", "--control-plane", "-f", file))
	b.putFile("cp-3", "token", printed.token)
	b.putFile("cp-3", "key", printed.key)
	join := printed.withoutHash() + printed.hash + keyed
	b.killedAfter("cp-3", killMoments(b.t, 1, time.Second, 21*time.Second)[0], join)
	b.answers("cp-1", 30*time.Second)
	pasted := strings.Replace(printed.text, "<<EOF", "--bundle /opt/slipway.bundle 2>&1 <<EOF", 1)
	if out := b.exec("cp-3", "sh", "-c", "cd /opt; ./"+pasted); !strings.Contains(out, "is a control plane of the cluster") {
		b.t.Fatalf("the printed command said:\n%s", out)
	}
	if n := b.voters("cp-1"); n != 3 {
		b.t.Errorf("cp-3 joined again, and there are %d voters, want 3", n)
	}
	b.must("apply", "-f", file)
	b.want(0, "plan", "-f", file)
}

// losesHolder switches off the machine that holds the endpoint's address, and on again.
func (b *byHand) losesHolder() {
	holder := b.oneHolder(b.planes)
	others := []string{}
	for _, m := range b.planes {
		if m != holder {
			others = append(others, m)
		}
	}
	b.lab("kill", holder)
	b.answers("w-1", 60*time.Second)
	b.oneHolder(others)
	b.lab("start", holder)
	eventually(b.t, 3*time.Minute, "the machine that was off to come back", func() error {
		if out := b.asAdmin(others[0], "get", "nodes"); strings.Contains(out, "NotReady") {
			return fmt.Errorf("nodes:\n%s", out)
		}
		return nil
	})
	b.oneHolder(b.planes)
}
