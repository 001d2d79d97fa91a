package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

func evidence(t *testing.T, text string) *Evidence {
	t.Helper()
	e := &Evidence{Now: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)}
	if err := yaml.UnmarshalStrict([]byte(text), e); err != nil {
		t.Fatal(err)
	}
	return e
}

// TestRoots: a case is evidence, and for each finding a part of "nodes what consequences".
func TestRoots(t *testing.T) {
	const silent = "\nnodes: {items: [{metadata: {name: a}, status: {conditions: [{type: Ready, status: Unknown}]}}]}"
	for name, c := range map[string][]string{
		"a firewall alone is normal":        {`machines: [{Name: a, network: {firewall: [policy drop]}}]`},
		"a firewall is blamed last":         {`machines: [{Name: a, network: {firewall: [policy drop]}, services: [{name: kubelet, trouble: is stopped}]}]` + silent, "kubelet is stopped [a: the node is not Ready]"},
		"a full disk explains what follows": {`machines: [{Name: a, gauges: [{kind: disk space, used: 9, total: 9}], services: [{name: containerd, trouble: fails}]}]` + silent, "run out of disk space [a: containerd fails a: the node"},
		"another node explains nothing":     {`machines: [{Name: b, unreached: away}]` + silent, "[b] the machine does not answer []", "[a] the node is not Ready"},
		"a smaller MTU may be to blame":     {`machines: [{Name: a, MTU: 1400}, {Name: b, MTU: 1500}]` + silent, "[a] its MTU is smaller"},
		"a large disk has room":             {`machines: [{Name: a, gauges: [{kind: disk space, used: 950000000000, total: 1000000000000}]}]`},
		"equal findings are one":            {`machines: [{Name: a, kernel: [x]}, {Name: b, kernel: [x]}]`, "[a b] its kernel"},
		"failures come before warnings":     {`machines: [{Name: b, skew: 60000000000}]` + silent, "not Ready", "clock is 1m0s off"},
		"an expired certificate": {`{noAPI: refused, machines: [{Name: a, time: "2026-01-01T00:00:00Z", certificates: {files: {/pki/apiserver.crt: {name: apiserver, notAfter: "2025-01-01T00:00:00Z"}}}}]}`,
			"has expired [no API server is ready]"},
		"an ignored lease needs no route": {`{ignoredLeases: [{node: b, reason: forged}], machines: [{Name: a, network: {routes: [{to: 10.0.0.0/24}]}}],
  nodes: {items: [{metadata: {name: a}, status: &ready {conditions: [{type: Ready, status: "True"}]}},
  {metadata: {name: b, annotations: {flannel.alpha.coreos.com/backend-type: vxlan}}, spec: {podCIDR: 10.0.0.11/32}, status: *ready}]}}`,
			"[b] slipway-network ignores the lease of b"},
		"a slow disk":                          {`machines: [{Name: a, fsync: 200000000}, {Name: b, fsync: 200000000, slowDiskAllowed: true}]`, "[a] etcd's disk is slow"},
		"a new pod may wait":                   {`pods: {items: [{metadata: {name: p, creationTimestamp: "2026-01-01T11:59:50Z"}}]}`},
		"a Job succeeds at its second attempt": {`pods: {items: [{spec: {nodeName: a, restartPolicy: OnFailure}, status: {containerStatuses: [{restartCount: 1, state: {terminated: {exitCode: 0}}}]}}]}`},
		"an old pod may not":                   {`pods: {items: [{metadata: {name: p, creationTimestamp: "2026-01-01T11:00:00Z"}}]}`, "no scheduler has placed it"},
		"machines write no code":               {`machines: [{Name: a, services: [{name: kubelet, trouble: "\e[2J\nx"}]}]`, "kubelet [2J; x"},
	} {
		var got []string
		for _, f := range Cluster(evidence(t, c[0])).Findings {
			got = append(got, fmt.Sprintf("%s %s %s", f.Nodes, f.What, f.Consequences))
		}
		if !slices.EqualFunc(got, c[1:], strings.Contains) {
			t.Errorf("%s: %q, want %q", name, got, c[1:])
		}
	}
}

// TestCircle: a webhook that keeps its own pods from starting is still shown.
func TestCircle(t *testing.T) {
	all := []*finding{failure(webhook.of("a"), "a").maybeFrom(workload.of("b")), failure(workload.of("b"), "b").maybeFrom(webhook.of(anyOne))}
	link(all)
	if found := report(new(Evidence), all).Findings; len(found) != 1 || len(found[0].Consequences) != 1 {
		t.Error(found)
	}
}
