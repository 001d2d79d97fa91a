package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/utils/ptr"
)

// newElection returns an API with a Lease of holder, and a candidate on cp-1 that reports status. It fails if status is "".
func newElection(t *testing.T, holder, status string) (*Client, Candidate) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if status == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, "# TYPE leader_election_master_status gauge\nleader_election_master_status{name=\"manager\"} %s\n", status)
	}))
	t.Cleanup(server.Close)
	lease := &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Name: "manager", Namespace: metav1.NamespaceSystem},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: &holder},
	}
	return &Client{Typed: fake.NewClientset(lease)}, Candidate{Name: "manager", Hostname: "cp-1", Access: Access{Server: server.URL}}
}

func TestLeaderIdentity(t *testing.T) {
	for name, c := range map[string]struct{ holder, status, want string }{
		"the candidate leads":                    {"cp-1_a", "1", "cp-1_a"},
		"a machine with the same hostname leads": {"cp-1_a", "0", ""},
		"the candidate claims another's Lease":   {"cp-10_a", "1", ""},
		"the candidate does not answer":          {"cp-1_a", "", ""},
	} {
		client, candidate := newElection(t, c.holder, c.status)
		if got, err := client.LeaderIdentity(t.Context(), candidate); got != c.want || (err != nil) != (c.status == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestReplaceLeader(t *testing.T) {
	for name, c := range map[string]struct {
		holder, status, want string
		done                 bool
	}{
		"the leader has ended":          {"cp-1_old", "0", "", false},
		"the leader still runs":         {"cp-1_old", "1", "cp-1_old", true},
		"the candidate does not answer": {"cp-1_old", "", "cp-1_old", false},
		"the Lease is released":         {"", "0", "", false},
		"a successor holds the Lease":   {"cp-1_new", "0", "cp-1_new", true},
	} {
		client, candidate := newElection(t, c.holder, c.status)
		if released, err := client.ReplaceLeader(t.Context(), candidate, "cp-1_old"); (err == nil) != c.done || released != (c.holder != c.want) {
			t.Errorf("%s: got %t, %v", name, released, err)
		}
		lease, err := client.Typed.CoordinationV1().Leases(metav1.NamespaceSystem).Get(t.Context(), "manager", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := ptr.Deref(lease.Spec.HolderIdentity, ""); got != c.want {
			t.Errorf("%s: the holder is %q, want %q", name, got, c.want)
		}
	}
}

func TestImpostorOnCandidatePort(t *testing.T) {
	target := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") }))
	defer target.Close()
	for name, handler := range map[string]http.HandlerFunc{
		"redirect":    http.RedirectHandler(target.URL, http.StatusFound).ServeHTTP,
		"huge answer": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, maxMetricsBytes+1)) },
	} {
		impostor := httptest.NewTLSServer(handler)
		if _, err := (Candidate{Access: Access{Server: impostor.URL}}).isLeading(t.Context()); err == nil {
			t.Errorf("%s: no error", name)
		}
		impostor.Close()
	}
}
