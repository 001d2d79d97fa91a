package ui

import (
	"fmt"
	"io"
	"os"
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

func TestDoctorKeepsACommandOnOneLine(t *testing.T) {
	const command = "kubectl -n kube-system delete pod -l k8s-app=kube-proxy --field-selector spec.nodeName=w-2"
	o, _, _ := output(Text)
	o.out.Terminal = os.Stdin // any file counts as a terminal of 80 columns
	for _, remedy := range []string{command, strings.Repeat("word ", 30) + "then: " + command} {
		got := statusText{o.out}.findings(&status.Diagnosis{Findings: []status.Finding{{What: "it fails", Remedy: remedy}}})
		if !strings.Contains(got, command+"\n") || strings.Contains(got, strings.Repeat("word ", 20)) {
			t.Errorf("expected wrapped words and a whole command:\n%s", got)
		}
	}
}
