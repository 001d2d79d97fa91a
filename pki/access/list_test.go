package access_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

var now = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

var keys = access.Keys{Newest: []byte("old")}

func grant(t *testing.T, l access.List, user string, lifetime time.Duration) (access.List, access.Grant) {
	t.Helper()
	_, g, err := pki.IssueUser(pki.User{Name: user}, "ecdsa-p256", lifetime, now)
	if err == nil {
		l, err = l.WithGrant(g, now)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l, g
}

// TestOldCopiesChangeNothing merges each list of a history with each earlier one, in both orders and through its file.
func TestOldCopiesChangeNothing(t *testing.T) {
	history := []access.List{{}}
	for _, change := range []func(access.List) access.List{
		func(l access.List) access.List { l, _ = grant(t, l, "alice", time.Hour); return l },
		func(l access.List) access.List { return l.Revoke("alice", now) },
		func(l access.List) access.List { l, _ = grant(t, l, "alice", time.Hour); return l },
		func(l access.List) access.List { return l.Revoke("alice", now) },
		func(l access.List) access.List { return l.RevokeAdmin(now) },
		func(l access.List) access.List { return l.RevokeAdmin(now.Add(-time.Hour)) }, // by a clock that is behind
		func(l access.List) access.List { return l.RemoveNode("w-1", true, now.Add(time.Hour), now) },
		func(l access.List) access.List { return l.AdmitNode("w-1", now) },
		func(l access.List) access.List { return l.RemoveNode("w-1", true, now.Add(time.Minute), now) },
		func(l access.List) access.List { return l.Revoke(access.NodePrefix+"w-1", now) },
	} {
		next, err := access.Decode(change(history[len(history)-1]).Encode(keys), keys)
		if err != nil {
			t.Fatal(err)
		}
		for i, old := range history {
			if !next.Covers(old, now) || old.Covers(next, now) || !bytes.Equal(old.Merge(next, now).Encode(keys), next.Encode(keys)) {
				t.Errorf("list %d does not win over list %d", len(history), i)
			}
		}
		history = append(history, next)
	}
}

func TestConcurrentChangesAgree(t *testing.T) {
	base := access.List{}.RemoveNode("w-1", true, now.Add(time.Hour), now)
	a, _ := grant(t, base.RevokeAdmin(now).AdmitNode("w-1", now), "bob", time.Hour)
	b := base.RevokeAdmin(now).Revoke(access.NodePrefix+"w-1", now)
	merged := a.Merge(b, now)
	if _, denied := merged.FindDenial(access.NodePrefix + "w-1"); !denied || len(merged.Accepted()) != 1 ||
		!bytes.Equal(merged.Encode(keys), b.Merge(a, now).Encode(keys)) {
		t.Errorf("merged:\n%s", merged.Encode(keys))
	}
}

func TestExpiredEntriesLeave(t *testing.T) {
	granted, _ := grant(t, access.List{}, "alice", time.Hour)
	l := granted.Revoke("alice", now).RemoveNode("w-1", true, now.Add(time.Hour), now)
	if soon := l.Merge(granted, now.Add(2*time.Hour)); len(soon.Grants) != 1 || len(soon.Accepted()) != 0 {
		t.Errorf("a clock that is an hour ahead loses the revocation:\n%s", soon.Encode(keys))
	}
	if late := l.Merge(granted, now.Add(48*time.Hour)); len(late.Grants) != 0 || len(late.Denials) != 1 || late.Denials[0].User != "alice" {
		t.Errorf("only the name alice should stay:\n%s", late.Encode(keys))
	}
}

func TestDecodeRefuses(t *testing.T) {
	for _, text := range []string{
		`[`, `{}`, `{"format": 2}`,
		`{"format": 1, "grants": [{"user": "a", "ca": "AAAA"}]}`,
		`{"format": 1, "denials": [{"user": "a\nb"}]}`,
		`{"format": 1, "denials": [{"user": "system:kube-scheduler"}]}`,
		`{"format": 1, "denials": [{"user": "alice", "lifted": true}]}`,
		`{"format": 1, "admin": {"serial": 1, "name": "kubernetes-admin"}}`,
	} {
		// The thief has the CA's key.
		if list := (access.List{}); strings.Contains(text, `"format": 1`) && json.Unmarshal([]byte(text), &list) == nil {
			text = string(list.Encode(keys))
		}
		if _, err := access.Decode([]byte(text), keys); err == nil || errors.Is(err, access.ErrOtherCA) {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestAuthorization(t *testing.T) {
	const own = "apiVersion: apiserver.config.k8s.io/v1beta1\nkind: AuthorizationConfiguration\nauthorizers: [{type: RBAC, name: rbac}]"
	conditions := func(l access.List) (found []string) {
		text, err := l.Authorization([]byte(own))
		var c apiserverv1.AuthorizationConfiguration
		if err != nil || yaml.UnmarshalStrict(text, &c) != nil || c.Authorizers[len(c.Authorizers)-1].Name != "rbac" {
			t.Fatalf("%v\n%s", err, text)
		}
		for _, a := range c.Authorizers[:len(c.Authorizers)-1] {
			if a.Webhook.FailurePolicy != apiserverv1.FailurePolicyDeny {
				t.Errorf("%s fails open", a.Name)
			}
			found = append(found, a.Webhook.MatchConditions[0].Expression)
		}
		return found
	}
	l, first := grant(t, access.List{}, `o"hara`, time.Hour)
	if found := conditions(l); found != nil {
		t.Errorf("without a revocation: %q", found)
	}
	l, second := grant(t, l.Revoke(`o"hara`, now), `o"hara`, time.Hour)
	if found := conditions(l); len(found) != 1 || !strings.Contains(found[0], `["o\"hara"]`) ||
		strings.Contains(found[0], first.Group()) || !strings.Contains(found[0], second.Group()) {
		t.Errorf("only the second grant should be exempt: %q", found)
	}
	for i := range 500 {
		l = l.RemoveNode(fmt.Sprintf("%0253d", i), true, now.Add(time.Hour), now)
	}
	if found := conditions(l); slices.ContainsFunc(found, func(s string) bool { return len(s) > 100_000 }) ||
		strings.Count(strings.Join(found, ""), access.NodePrefix) != 500 {
		t.Error("an expression is too long for CEL, or a name is lost")
	}
}

// TestForgedListsCanBeRevoked checks entries that a thief of etcd's keys could write. None may spoil a revocation.
func TestForgedListsCanBeRevoked(t *testing.T) {
	l, _ := grant(t, access.List{}, "alice", time.Hour)
	for _, user := range []string{"system:thief", access.NodePrefix + "cp-1", access.FirstAdmin} {
		l.Grants[0].User = user
		if _, err := access.Decode(l.Encode(keys), keys); err == nil {
			t.Errorf("a grant for %s passes", user)
		}
	}
	for _, serial := range []int{math.MaxInt, math.MaxInt - 1, int(now.Unix())} {
		forged := access.List{}.RevokeAdmin(now).Revoke(access.NodePrefix+"cp-1", now)
		forged.Admin.Serial, forged.Denials[0].Serial, forged.Admin.Name = serial, serial, access.FirstAdmin+"-zzzzzzzzzz"
		l = forged.RevokeAdmin(now).AdmitNode("cp-1", now).Merge(forged, now)
		if _, denied := l.FindDenial(access.NodePrefix + "cp-1"); denied || l.AdminName() == forged.AdminName() || l.Admin.Serial <= 0 {
			t.Errorf("the serial %d wins: %+v", serial, l)
		}
	}
}

// What is revoked during a rotation may have a certificate of the new CA, so it outlives the old one.
func TestOnlyInheritedEntriesEnd(t *testing.T) {
	rotating := access.Keys{Newest: []byte("new"), Outgoing: keys.Newest}
	old := access.List{}.Revoke("alice", now).Revoke("bob", now).RemoveNode("w-1", true, now.Add(time.Hour), now).RevokeAdmin(now)
	old.Settled = true
	inherited, err := access.Decode(old.Encode(keys), rotating)
	if err != nil || len(inherited.Denials) != 3 || inherited.AdminName() != old.AdminName() {
		t.Fatalf("%+v, %v", inherited, err)
	}
	if l := inherited.Settle(now).Merge(inherited, now); len(l.Denials) > 0 || l.AdminName() != access.FirstAdmin {
		t.Errorf("entries come back: %+v", l)
	}
	during := inherited.Revoke("bob", now).RemoveNode("w-1", true, now.Add(time.Hour), now).RevokeAdmin(now)
	if l := during.Merge(inherited, now).Settle(now); len(l.Denials) != 2 || l.AdminName() != during.AdminName() {
		t.Errorf("entries of the new CA have ended: %+v", l)
	}
}
