package report

import (
	"strings"
	"testing"
)

func TestGoalsOfRotation(t *testing.T) {
	for want, spoil := range map[string]func(*Report){
		"":                     func(*Report) {},
		"API: failed requests": func(r *Report) { r.API.Failed = 1 },
		"up to the last phase": func(r *Report) { r.Rotation.Seconds = 301 },
		"users' pods":          func(r *Report) { r.Rotation.Restarted = []string{"shop/web"} },
		"old keys":             func(r *Report) { r.Rotation.Proofs = nil },
		"old etcd-ca key":      func(r *Report) { r.Rotation.Proofs[1].Problem = "the old key STILL WORKS" },
	} {
		r := &Report{Drill: "rotate", API: Stats{Requests: 10000}, Service: Stats{Requests: 10},
			Rotation: &Rotation{Seconds: 200, Pods: 2, Proofs: []Proof{{Key: "etcd-ca"}, {Key: "etcd-ca"}, {Key: "encryption"}}}}
		spoil(r)
		r.judge()
		var missed []string
		for _, g := range r.Missed() {
			missed = append(missed, g.Name)
		}
		if got := strings.Join(missed, ", "); got != want {
			t.Errorf("%q are missed, want %q", got, want)
		}
	}
}
