package converge_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func keyed(key string, resources ...node.Resource) node.State {
	s := nodetest.State(resources...)
	s.DigestKey = []byte(key)
	return s
}

// shown returns what a plan shows of the files that s changes.
func shown(t *testing.T, m machine.Machine, s node.State) (text string) {
	t.Helper()
	changes, err := converge.Diff(t.Context(), m, s)
	if err != nil || len(changes) == 0 {
		t.Fatal(changes, err)
	}
	for _, c := range changes {
		text += c.Before + "\n" + c.After + "\n"
	}
	return text
}

func TestSecretFileShowsNoPlainDigest(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/key", "old secret")
	r := nodetest.File("/etc/key", "new secret")
	r.File.Secret, r.File.Mode = true, 0o600
	first := shown(t, m, keyed("one", r))
	if digests := strings.Fields(first); digests[0] == digests[1] || first != shown(t, m, keyed("one", r)) || first == shown(t, m, keyed("two", r)) {
		t.Errorf("the digests must depend on content and key, and on nothing else: %s", first)
	}
	all := first + shown(t, m, keyed("", r))
	all += fmt.Sprint(convergetest.Converge(t, m, keyed("one", r))) + shown(t, m, keyed("one"))
	nodetest.Write(t, m, "/etc/key", "old secret")
	drift, err := converge.Drift(t.Context(), m)
	if err != nil || len(drift) != 1 {
		t.Fatal(drift, err)
	}
	all += fmt.Sprint(drift)
	for _, secret := range []string{"old secret", "new secret"} {
		if strings.Contains(all, secret) || strings.Contains(all, node.Hash([]byte(secret))) {
			t.Errorf("%q can be guessed from:\n%s", secret, all)
		}
	}
}

func TestPasswordsOfOthersAreNotShown(t *testing.T) {
	const ours = "version = 3\n"
	for _, theirs := range []string{
		"[plugins.cri.registry.configs.'r.example.com'.auth]\n  username = 'ci'\n  password = 'hunter2'\n",
		"  auth = \"hunter2==\"\n",
		"  identitytoken = '''\n\nhunter2=\n'''\n",
		"[plugins.cri.registry.headers]\n  X-Tenant = ['hunter2']\n",
		"  endpoint = ['https://ci:hunter2@r.example.com']\n",
		"Environment=\"HTTPS_PROXY=ci:hunter2@proxy:3128\"\n",
		"    env:\n    - name: PIN\n      value: hunter2\n",
		"    - --oidc-client-secret=hunter2\n",
		"    - --password\n    - hunter2\n",
		"  stats auth admin:hunter2\n",
		"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nhunter2=\n-----END PRIVATE KEY-----\n",
	} {
		for _, path := range []string{layout.ContainerdConf, layout.Manifests + "/a.yaml"} {
			m, s := nodetest.New(t), keyed("one", nodetest.File(path, ours))
			nodetest.Write(t, m, path, ours+theirs)
			replaced := shown(t, m, s)
			nodetest.Write(t, m, path, ours+strings.ReplaceAll(theirs, "hunter2", "hunter3"))
			if shown(t, m, s) == replaced {
				t.Errorf("a saved plan would not notice another password in %q", theirs)
			}
			convergetest.Converge(t, m, s)
			nodetest.Write(t, m, path, ours+theirs)
			for what, text := range map[string]string{"replaced": replaced, "repaired": shown(t, m, s), "deleted": shown(t, m, keyed("one"))} {
				if strings.Contains(text, "hunter2") || !strings.Contains(text, ours) {
					t.Errorf("%s is %s:\n%s", path, what, text)
				}
			}
		}
	}
}

func TestOnlyEditsOfOwnFilesShowTheirValues(t *testing.T) {
	m, s := nodetest.New(t), keyed("one", nodetest.File("/etc/a", "user = a\nlimit = 1\n"))
	nodetest.Write(t, m, "/etc/a", "pin = 4711\n# 4711\n")
	if text := shown(t, m, s); strings.Contains(text, "4711\n") || !strings.Contains(text, "pin = (hidden)") {
		t.Errorf("a foreign file shows as:\n%s", text)
	}
	convergetest.Converge(t, m, s)
	const edited = "user = a\nlimit = 2\n"
	nodetest.Write(t, m, "/etc/a", edited)
	if text := shown(t, m, keyed("one", nodetest.File("/etc/a", "user = b\n"))); !strings.HasPrefix(text, edited) {
		t.Errorf("an edited file shows as:\n%s", text)
	}
}
