package plan

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/node"
)

// sample is a plan that uses every field.
func sample() *Plan {
	return &Plan{
		Format: FormatVersion, Cluster: "prod", ID: "0123", Kubernetes: "1.30.3", Spec: "sha256:ab", Warnings: []string{"w-1: swap is on"},
		Nodes: []Node{
			{Name: "cp-1", Role: "control-plane", Address: "10.0.0.11", Changes: []node.Change{
				{ID: "file /etc/a", Action: node.Update, Before: "1\n", After: "2\n", Reason: "changed by hand"},
				{ID: "binary /usr/local/bin/runc", Action: node.Create, After: "sha256:cd", Blobs: []node.Blob{{Digest: "sha256:ef", Size: 7, MediaType: "application/zstd"}}},
			}},
			{Name: "w-1", Role: "worker", Address: "10.0.0.21"},
			{Name: "w-2", Role: "worker", Address: "10.0.0.22", Removed: true},
		},
		Objects: []Object{{ID: "ConfigMap kube-system/coredns", Action: node.Update, Before: "a: 1\n", After: "a: 2\n"}},
	}
}

// stored is p after it was written to a file and read again.
func stored(t *testing.T, p *Plan) *Plan {
	t.Helper()
	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	var out Plan
	if err := json.Unmarshal(text, &out); err != nil {
		t.Fatal(err)
	}
	return &out
}

func TestStoredPlanIsTheSame(t *testing.T) {
	if diff := cmp.Diff(sample(), stored(t, sample())); diff != "" {
		t.Error(diff)
	}
	if err := stored(t, sample()).CheckCurrent(sample()); err != nil {
		t.Error(err)
	}
}

// TestNothingIsNothing: a machine answers with an empty list, a file holds null, and neither is a change.
func TestNothingIsNothing(t *testing.T) {
	now := sample()
	now.Nodes[1].Changes, now.Objects = []node.Change{}, []Object{}
	before := stored(t, now)
	before.Nodes[1].Changes, before.Objects = nil, nil
	if err := before.CheckCurrent(now); err != nil {
		t.Error(err)
	}
	if err := now.CheckCurrent(before); err != nil {
		t.Error(err)
	}
}

func TestStale(t *testing.T) {
	const again = " since the plan was made: plan again"
	for name, test := range map[string]struct {
		change func(*Plan)
		want   string
	}{
		"cluster":              {func(p *Plan) { p.Cluster = "dev" }, "the plan is for another cluster (prod 0123, not dev 0123)"},
		"another of that name": {func(p *Plan) { p.ID = "4567" }, "the plan is for another cluster (prod 0123, not prod 4567)"},
		"file":                 {func(p *Plan) { p.Spec = "sha256:cd" }, "the cluster's file or its manifests have changed" + again},
		"done meanwhile":       {func(p *Plan) { p.Nodes[0].Changes = nil }, "cp-1 has changed" + again},
		"half done":            {func(p *Plan) { p.Nodes[0].Changes = p.Nodes[0].Changes[1:] }, "cp-1 has changed" + again},
		"edited again":         {func(p *Plan) { p.Nodes[0].Changes[0].Before = "3\n" }, "cp-1 has changed" + again},
		"another digest":       {func(p *Plan) { p.Nodes[0].Changes[1].Blobs[0].Digest = "sha256:00" }, "cp-1 has changed" + again},
		"more":                 {func(p *Plan) { p.Nodes[1].Changes = []node.Change{{ID: "swap", Action: node.Update}} }, "w-1 has changed" + again},
		"declared again":       {func(p *Plan) { p.Nodes[2].Removed = false }, "w-2 has changed" + again},
		"removed already":      {func(p *Plan) { p.Nodes = p.Nodes[:2] }, "w-2 has changed" + again},
		"a node more":          {func(p *Plan) { p.Nodes = append(p.Nodes, Node{Name: "w-3"}) }, "w-3 has changed" + again},
		"object":               {func(p *Plan) { p.Objects[0].Before = "a: 0\n" }, "the cluster's objects have changed" + again},
		"no objects":           {func(p *Plan) { p.Objects = nil }, "the cluster's objects have changed" + again},
		// What is told beside the changes, and would not be done, does not matter.
		"warnings": {func(p *Plan) { p.Warnings = nil }, ""},
	} {
		now := sample()
		test.change(now)
		err := stored(t, sample()).CheckCurrent(now)
		if got := message(err); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
		if err != nil && strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: more than one line: %q", name, err)
		}
	}
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestEmpty(t *testing.T) {
	for name, test := range map[string]struct {
		plan Plan
		want bool
	}{
		"zero":           {Plan{}, true},
		"nodes as is":    {Plan{Nodes: []Node{{Name: "a"}, {Name: "b", Changes: []node.Change{}}}, Warnings: []string{"x"}}, true},
		"a change":       {Plan{Nodes: []Node{{Name: "a"}, {Name: "b", Changes: []node.Change{{ID: "swap"}}}}}, false},
		"a node to go":   {Plan{Nodes: []Node{{Name: "a", Removed: true}}}, false},
		"only an object": {Plan{Nodes: []Node{{Name: "a"}}, Objects: []Object{{ID: "x"}}}, false},
	} {
		if got := test.plan.Empty(); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestPrograms(t *testing.T) {
	pod := func(version string, flags string) string {
		return "kind: Pod\nspec:\n  containers:\n  - name: a\n    image: slipway.local/kube:v" + version + "\n    command: [kube-apiserver, " + flags + "]\n"
	}
	manifest := node.Change{ID: "file /etc/kubernetes/manifests/kube-apiserver.yaml", Action: node.Update,
		Before: pod("1.29.4", "--v=2, --old, --many=1, --many=2"), After: pod("1.30.3", "--v=4, --new=x=y, --many=1, --many=2")}
	unit := node.Change{ID: "file /etc/systemd/system/kubelet.service", Action: node.Update,
		Before: "ExecStart=/usr/local/bin/kube kubelet \\\n  --node-ip=10.0.0.11 \\\n  --config=a\n", After: "ExecStart=/usr/local/bin/kube kubelet \\\n  --node-ip=10.0.0.11 \\\n  --config=b\n"}
	binary := node.Change{ID: "binary /usr/local/bin/kube", Action: node.Update, Before: "sha256:a", After: "sha256:b"}
	daemons := func(image string) string {
		return "kind: DaemonSet\nspec:\n  template:\n    spec:\n      containers:\n      - {name: one, image: \"" + image + "\"}\n      - {name: two, image: same}\n"
	}
	p := &Plan{From: "1.29.4", Kubernetes: "1.30.3", Nodes: []Node{
		{Name: "cp-1", Changes: []node.Change{manifest, binary}},
		{Name: "cp-2", Changes: []node.Change{manifest, binary, unit}},
		{Name: "cp-3", Changes: []node.Change{
			{ID: manifest.ID, Action: node.Create, After: manifest.After},                                             // it does not run yet
			{ID: "file /etc/kubernetes/manifests/etcd.yaml", Before: "{spoilt", After: manifest.After},                // by hand
			{ID: "file /etc/kubernetes/manifests/kube-scheduler.yaml", Before: manifest.After, After: manifest.After}, // another annotation
			{ID: "binary /usr/local/bin/kube", Action: node.Create, After: "sha256:b"}, {ID: unit.ID, After: unit.After},
		}},
		{Name: "w-1", Changes: []node.Change{binary}},
	}, Objects: []Object{
		{ID: "DaemonSet kube-system/kube-proxy", Action: node.Update, Before: daemons("slipway.local/p:1"), After: daemons("slipway.local/p:2")},
		{ID: "ConfigMap kube-system/kube-proxy", Action: node.Update, Before: "data: {a: b}", After: "data: {a: c}"},
		{ID: "ClusterRole system:a", Action: node.Update, Before: "rules: []", After: "rules: [{}]"},
	}}
	SummarizePrograms(p)
	want := []Program{
		{Name: "kube-apiserver", Nodes: []string{"cp-1", "cp-2"}, From: "slipway.local/kube:v1.29.4", To: "slipway.local/kube:v1.30.3", Flags: []Flag{
			{Name: "new", After: "--new=x=y"}, {Name: "old", Before: "--old"}, {Name: "v", Before: "--v=2", After: "--v=4"},
		}},
		{Name: "kubelet", Nodes: []string{"cp-1", "w-1"}, From: "kube:v1.29.4", To: "kube:v1.30.3"},
		{Name: "kubelet", Nodes: []string{"cp-2"}, From: "kube:v1.29.4", To: "kube:v1.30.3", Flags: []Flag{{Name: "config", Before: "--config=a", After: "--config=b"}}},
		{Name: "kube-proxy/one", From: "slipway.local/p:1", To: "slipway.local/p:2"},
	}
	if diff := cmp.Diff(want, p.Programs); diff != "" {
		t.Error(diff)
	}
	SummarizePrograms(p)
	if diff := cmp.Diff(want, p.Programs); diff != "" {
		t.Errorf("told twice: %s", diff)
	}
}
