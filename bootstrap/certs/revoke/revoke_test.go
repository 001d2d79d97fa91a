package revoke

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

func TestRequests(t *testing.T) {
	c := &config.Cluster{Nodes: []config.Node{{Name: "cp-1", Role: config.ControlPlane}, {Name: "w-1", Role: config.Worker}}}
	now := time.Now()
	_, bob, err := pki.IssueUser(pki.User{Name: "bob"}, "ecdsa-p256", time.Hour, now)
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"alice":                 "revoked [alice], 1 accepted",
		"bob bob":               "revoked [bob], 0 accepted",
		"admin":                 "revoked [kubernetes-admin], 1 accepted",
		"user/admin":            "revoked [admin], 1 accepted",
		"--all":                 "revoked [bob kubernetes-admin], 0 accepted",
		"node/w-1":              "revoked [system:node:w-1]",
		"system:node:gone":      "revoked [system:node:gone]",
		"--undo node/w-1":       "revoked []",
		"--undo bob":            "only for nodes",
		"w-1":                   "is the name of a node",
		"node/":                 "is not the name of a node",
		"node/cp-1":             "is a control plane",
		"system:masters":        "cannot be revoked",
		"system:kube-scheduler": "belong to the cluster itself",
	} {
		rest, all := strings.CutPrefix(line, "--all")
		rest, undo := strings.CutPrefix(rest, "--undo")
		var list access.List
		var result *Result
		r, err := Parse(c, strings.Fields(rest), all, undo)
		if err == nil {
			list, result, err = r.apply(access.List{Grants: []access.Grant{bob}}, c, now)
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("revoked %v, %d accepted", result.Revoked, len(list.Accepted()))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
