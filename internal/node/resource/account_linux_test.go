package resource_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/node/resource"
)

const (
	somePasswd = "root:x:0:0:root:/root:/bin/bash\nnobody:x:65534:65534::/nonexistent:/usr/sbin/nologin\n"
	someGroup  = "root:x:0:\nnogroup:x:65534:\n"
)

func withAccounts(t *testing.T, m machine.Machine, passwd, group string) machine.Machine {
	t.Helper()
	nodetest.Write(t, m, "/etc/passwd", passwd)
	nodetest.Write(t, m, "/etc/group", group)
	return m
}

func TestWhichNumbersAnAccountHas(t *testing.T) {
	etcd := func(user, group int) node.Account { return node.Account{Name: "etcd", User: user, Group: group} }
	for name, test := range map[string]struct {
		passwd, group string
		want          node.Account
	}{
		"none yet":            {somePasswd, someGroup, etcd(379, 379)},
		"made by somebody":    {somePasswd + "etcd:x:998:997::/:/bin/false\n", someGroup + "etcd:x:996:\n", etcd(998, 996)},
		"a group alone":       {somePasswd, someGroup + "etcd:x:996:\n", etcd(379, 996)},
		"taken by others":     {somePasswd + "a:x:379:1::/:/bin/false\n", someGroup + "b:x:378:\n", etcd(377, 377)},
		"lines that are none": {"\n+::::::\n" + somePasswd, someGroup + "x", etcd(379, 379)},
	} {
		m := withAccounts(t, nodetest.New(t), test.passwd, test.group)
		if got, err := resource.FindAccount(m, "etcd"); err != nil || got != test.want {
			t.Errorf("%s: %+v, %v, want %+v", name, got, err, test.want)
		}
	}
}

// TestAnAccountComesAndGoes with the programs that machines have.
func TestAnAccountComesAndGoes(t *testing.T) {
	needtest.Root(t, "add users")
	needtest.Program(t, "useradd", "passwd")
	for name, test := range map[string]struct{ passwd, group string }{
		"all of it ours":    {somePasswd, someGroup},
		"a group of theirs": {somePasswd, someGroup + "etcd:x:996:\n"},
		"all of it theirs":  {somePasswd + "etcd:x:998:996::/:/bin/false\n", someGroup + "etcd:x:996:\n"},
	} {
		m := withAccounts(t, nodetest.New(t), test.passwd, test.group)
		a, err := resource.FindAccount(m, "etcd")
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := converge.Converge(t.Context(), m, nodetest.State(node.Resource{Account: &a})); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if again, err := resource.FindAccount(m, "etcd"); err != nil || again != a {
			t.Errorf("%s: it was to be %+v, and is %+v, %v", name, a, again, err)
		}
		if line := nodetest.Read(t, m, "/etc/passwd"); !strings.Contains(line, "\netcd:") {
			t.Errorf("%s: there is no user:\n%s", name, line)
		}
		if err := converge.Converge(t.Context(), m, nodetest.State()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if d := cmp.Diff(test.passwd+test.group, nodetest.Read(t, m, "/etc/passwd")+nodetest.Read(t, m, "/etc/group")); d != "" {
			t.Errorf("%s: what is left:\n%s", name, d)
		}
	}
}
