package status

import (
	"context"
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

func TestRunAPITests(t *testing.T) {
	servers := []apiServer{
		{machine: &fleet.Machine{Node: config.Node{Name: "cp-1"}}}, {machine: &fleet.Machine{Node: config.Node{Name: "cp-2"}}},
	}
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		results map[string]error
		want    string
		score   status.Score
	}{
		"all pass":           {nil, "", status.Score{Passed: 1, Tried: 1}},
		"one fails":          {map[string]error{"cp-2": refused}, "it fails through cp-2: refused", status.Score{Tried: 1}},
		"all fail":           {map[string]error{"cp-1": refused, "cp-2": refused}, "it fails: refused", status.Score{Tried: 1}},
		"the only try fails": {map[string]error{"cp-1": kube.ErrUntested, "cp-2": refused}, "it fails: refused", status.Score{Tried: 1}},
		"none is tried":      {map[string]error{"cp-1": kube.ErrUntested, "cp-2": kube.ErrUntested}, "", status.Score{}},
	} {
		var score status.Score
		var got string
		for _, p := range runAPITests(t.Context(), servers, []apiTest{{
			run:   func(_ context.Context, s apiServer) error { return c.results[s.machine.Node.Name] },
			score: &score, problem: check.Problem{What: "it fails"},
		}}) {
			got += p.Message()
		}
		if got != c.want || score != c.score {
			t.Errorf("%s: got %q, %+v; want %q, %+v", name, got, score, c.want, c.score)
		}
	}
}

func TestIdleProvisioner(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster  config.Cluster
		replicas int32
		warns    bool
	}{
		"it works":        {replicas: 1},
		"scaled to zero":  {warns: true},
		"without volumes": {cluster: config.Cluster{Volumes: config.Volumes{Disabled: true}}},
	} {
		var o kube.Overview
		o.Deployments.Items = []appsv1.Deployment{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "slipway-volumes"}, Spec: appsv1.DeploymentSpec{Replicas: &tc.replicas},
		}}
		if got := idleProvisioner(&tc.cluster, &o); (len(got) > 0) != tc.warns {
			t.Errorf("%s: got %+v, want a warning: %t", name, got, tc.warns)
		}
	}
}
