package components

import (
	"slices"
	"testing"

	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"github.com/slipway/slipway/internal/base/layout"
)

// isRecorded reports whether the first rule that matches a request for a Lease records it.
func isRecorded(user, verb, namespace, name string) bool {
	fits := func(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
	for _, r := range auditPolicy().Rules {
		isLease := len(r.Resources) == 0 || slices.ContainsFunc(r.Resources, func(g auditv1.GroupResources) bool {
			return fits(g.Resources, "leases") && fits(g.ResourceNames, name)
		})
		if isLease && r.NonResourceURLs == nil && r.UserGroups == nil && fits(r.Users, user) && fits(r.Verbs, verb) && fits(r.Namespaces, namespace) {
			return r.Level != auditv1.LevelNone
		}
	}
	return false
}

func TestAuditRecordsWritesToOwnLeases(t *testing.T) {
	for _, name := range []string{layout.OperationLease, CloudController} {
		// The path of a request has no name if it creates an object, or deletes many.
		for verb, name := range map[string]string{"create": "", "deletecollection": "", "update": name, "patch": name, "delete": name} {
			if !isRecorded("kubernetes-admin", verb, "kube-system", name) {
				t.Errorf("%s of the Lease %q is not recorded", verb, name)
			}
		}
	}
	if isRecorded("system:node:w-1", "update", "kube-node-lease", "w-1") || isRecorded("ann", "get", "kube-system", layout.OperationLease) ||
		isRecorded("system:serviceaccount:kube-system:"+CloudController, "update", "kube-system", CloudController) {
		t.Error("a heartbeat or a read is recorded")
	}
}

func TestAPIServerIsKilledOnlyAfterItsDelay(t *testing.T) {
	for delay, want := range map[string]int64{"0s": 12, "3s": 15, "1m10s": 82} {
		if got := apiserverGraceSeconds([]string{layout.APIServer, "--shutdown-delay-duration=" + delay}); got != want {
			t.Errorf("a delay of %s gives %d s, want %d s", delay, got, want)
		}
	}
}
