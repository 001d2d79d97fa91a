package ui

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/check/status"
)

func TestWatchOfManyNodes(t *testing.T) {
	s := &status.Status{Cluster: "big"}
	for i := range 500 {
		s.Nodes = append(s.Nodes, status.Node{Name: fmt.Sprint("w-", i), Role: "worker", Reachable: true, Joined: true, Ready: i != 321})
	}
	var out strings.Builder
	d := &status.Diagnosis{Health: status.Degraded, Findings: []status.Finding{{Nodes: []string{"w-321"}, What: "kubelet is stopped", Evidence: []string{"a\x1b[2Jb"}}}}
	if err := New(&out, io.Discard, Text).Watch()(s, d); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"big ! degraded", "✗ w-321: kubelet is stopped evidence ab", "1 worker ✗ w-321 499 worker ✓ w-0, w-1, w-2, and 496 more"} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
