package status

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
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

func TestIdleControllers(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster                 config.Cluster
		namespace               string
		age, duration, replicas int32
		want                    string
	}{
		"all work":         {namespace: "kube-system", age: 2, duration: 30, replicas: 1},
		"an expired Lease": {namespace: "kube-system", age: 40, duration: 30, replicas: 1, want: "no kube-scheduler is at work"},
		"a long Lease":     {namespace: "kube-system", age: 40, duration: 60, replicas: 1},
		"a released Lease": {namespace: "kube-system", age: 2, duration: 1, replicas: 1},
		"a tenant's Lease": {namespace: "shop", age: 40, duration: 30, replicas: 1},
		"scaled to zero":   {want: "no volume provisioner is at work"},
		"without volumes":  {cluster: config.Cluster{Volumes: config.Volumes{Disabled: true}}},
	} {
		var o kube.Overview
		renewed := metav1.NowMicro()
		o.Leases.Items = []coordinationv1.Lease{{
			ObjectMeta: metav1.ObjectMeta{Namespace: tc.namespace, Name: "kube-scheduler"},
			Spec:       coordinationv1.LeaseSpec{RenewTime: &renewed, LeaseDurationSeconds: &tc.duration},
		}}
		o.Deployments.Items = []appsv1.Deployment{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "slipway-volumes"}, Spec: appsv1.DeploymentSpec{Replicas: &tc.replicas},
		}}
		var got []string
		for _, p := range idleControllers(&tc.cluster, &o, renewed.Add(time.Duration(tc.age)*time.Second)) {
			got = append(got, p.What)
		}
		if strings.Join(got, "; ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
