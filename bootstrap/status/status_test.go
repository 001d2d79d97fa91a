package status

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// TestStatusCertificates checks the summary, and that only an overdue renewal degrades the cluster.
func TestStatusCertificates(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for left, want := range map[time.Duration]status.Health{100 * day: status.Healthy, 50 * day: status.Degraded} {
		f := fleettest.New(t)
		for _, m := range f.Machines[:2] {
			m.Facts.Time = now
			m.Facts.CertificateReport.Files = map[string]node.Certificate{
				"/ca.crt": {Name: "kubernetes-ca", CA: true, NotBefore: now.Add(-3000 * day), NotAfter: now.Add(300 * day)},
				"/a.crt":  {Name: "later", NotBefore: now, NotAfter: now.Add(200 * day)},
				"/b.crt":  {Name: "first", NotBefore: now.Add(left - 365*day), NotAfter: now.Add(left), RenewedBy: node.RenewedByTimer},
			}
		}
		s := new(status.Status)
		statusCertificates(f, s)
		var listed []string
		for _, c := range s.Certificates {
			listed = append(listed, c.Node+"/"+c.Name)
		}
		if got := strings.Join(listed, " "); got != "/kubernetes cp-1/first w-1/first" {
			t.Errorf("listed %s", got)
		}
		got := diagnose.Status(&diagnose.Evidence{Status: s}).Health
		if got != want || s.Problems[len(s.Problems)-1].Remedy != "`slipway certs extend`" {
			t.Errorf("%s left: %s, want %s; %+v", left, got, want, s.Problems)
		}
	}
}

func TestHolders(t *testing.T) {
	holds := func(node string, leader bool) status.ControlPlane {
		return status.ControlPlane{Node: node, Keepalived: &status.Component{Leader: leader}}
	}
	for want, holders := range map[string][]status.ControlPlane{
		"": {holds("a", true), holds("b", false), {Node: "w"}},
		"0 machines hold the endpoint's address 10.0.0.100":      {holds("a", false), holds("b", false)},
		"2 machines hold the endpoint's address 10.0.0.100 a, b": {holds("a", true), holds("b", true)},
	} {
		got := ""
		if problems := (overSSH{fleettest.New(t)}).endpointProblems(holders); len(problems) == 1 {
			got = problems[0].Message()
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestAlive: that a machine answers says nothing of what should run on it.
func TestAlive(t *testing.T) {
	seen := func(running ...string) node.Facts { return node.Facts{Hostname: "cp-1", Running: running} }
	for want, m := range map[string]*fleet.Machine{
		"":                                   {Host: &host.Local{}, Facts: seen(keepalived)},
		"no process keepalived runs":         {Host: &host.Local{}, Facts: seen("haproxy")},
		"the machine told nothing of itself": {Host: &host.Local{}},
		errUnreached.Error():                 {Facts: seen(keepalived)},
	} {
		got := ""
		if err := alive(m, keepalived); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestComponentProblems: whatever is not well in the table is told in whole below it; etcd's members tell of themselves.
func TestComponentProblems(t *testing.T) {
	bad := &status.Component{Message: "dial tcp 127.0.0.1:8405: connect: connection refused"}
	good := &status.Component{Healthy: true}
	got := componentProblems(overSSH{}, status.ControlPlane{
		Node: "cp-1", Etcd: bad, APIServer: good, Scheduler: good, HAProxy: bad,
	})
	if len(got) != 1 || got[0].Node != "cp-1" || got[0].Message() != "haproxy: "+bad.Message || got[0].Remedy == "" {
		t.Errorf("%+v", got)
	}
}

// TestStatusOfNothing: there is no cluster, and looking makes none.
func TestStatusOfNothing(t *testing.T) {
	c := fleettest.New(t).Cluster
	c.StateDir = filepath.Join(t.TempDir(), "none")
	r, err := fleet.Open(c, event.Discard, fleet.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	s, err := LoadKeys(t.Context(), r)
	if err != nil || s.Health != status.Absent || len(s.Problems) != 1 || s.Problems[0].Remedy != "`slipway apply`" {
		t.Errorf("%+v, %v", s, err)
	}
	if _, err := os.Stat(c.StateDir); err == nil {
		t.Error("looking made the state directory")
	}
}

func TestOperationProblems(t *testing.T) {
	f, s := fleettest.New(t), new(statedir.State)
	if got := operationProblems(f, s); len(got) != 0 {
		t.Errorf("a cluster at rest has the problems %+v", got)
	}
	s.BeginRecovery(&statedir.Recovery{Survivor: "cp-1", Begun: time.Now()})
	f.Machines[0].Facts.Operation = &node.Operation{Command: node.RecoverCommand, Operator: "ann@ops:/srv/a (1)", Claimed: true}
	want := []string{"slipway etcd recover by ann@ops", "the recovery of etcd from cp-1 is unfinished"}
	got := operationProblems(f, s)
	if !slices.EqualFunc(got, want, func(p check.Problem, text string) bool { return strings.Contains(p.Message(), text) }) {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func TestAway(t *testing.T) {
	for name, c := range map[string]struct {
		manual    bool
		operation string
		warning   bool
	}{
		"node out":             {manual: true, warning: true},
		"maintain is at work":  {operation: "slipway maintain is at work", warning: true},
		"maintain has stopped": {},
	} {
		s := &status.Status{
			Operation: c.operation, Nodes: []status.Node{{Name: "w-1", Away: true}, {Name: "w-2"}},
			Problems: []check.Problem{{Node: "w-1"}, {Node: "w-2"}, {Node: "w-1"}},
		}
		absences{"w-1": {Manual: c.manual}}.report(&fleet.Fleet{Cluster: new(config.Cluster)}, s)
		count, topic := 4, check.TopicOperation // the machine's own problems stay
		if c.warning {
			count, topic = 2, check.TopicAway
		}
		if p := s.Problems; len(p) != count || p[count-1].Topic != topic || p[count-1].Warning != c.warning {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

// Somebody may be working inside a machine that is out.
func TestRemedyOfAStoppedClusterLeavesMachinesOff(t *testing.T) {
	c := &config.Cluster{Nodes: []config.Node{{Name: "cp-1", Role: config.ControlPlane}, {Name: "cp-2", Role: config.ControlPlane}}}
	s := &status.Status{Nodes: []status.Node{{Name: "cp-1", Away: true}}}
	absences{"cp-1": {Manual: true, Stopped: true}, "cp-2": {Manual: true}}.report(&fleet.Fleet{Cluster: c}, s)
	if remedy := s.Problems[0].Remedy; !strings.Contains(remedy, "slipway start --except cp-2") {
		t.Error(remedy)
	}
}
