package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/remedy"
)

// A plain kubectl or helm acts on the cluster of the user's current context, which may be any.
func TestPrintedCommandsNameTheirCluster(t *testing.T) {
	const verbs = `-[a-z-]+|annotate|apply|cordon|create|delete|describe|drain|edit|exec|get|history|install|label|logs -|patch|` +
		`replace|rollback|rollout|scale|taint|uncordon|uninstall|upgrade`
	named := regexp.MustCompile(`slipway (kubectl|helm) -f FILE |kubectl [^|]*--kubeconfig`)
	plain := regexp.MustCompile(`\b(kubectl|helm) (` + verbs + `)\b`)
	call := remedy.Call(func([]string) []string { return []string{"-f", "FILE"} })
	messages, checked := sourceMessages(t), 0
	for _, place := range slices.Sorted(maps.Keys(messages)) {
		text := call.Text(messages[place] + "`") // a later statement may end the command
		checked += len(named.FindAllString(text, -1))
		if found := plain.FindString(named.ReplaceAllString(text, "")); found != "" {
			t.Errorf("%s: %s names no cluster: make it a whole command between backquotes", place, found)
		}
	}
	if checked < 80 {
		t.Errorf("only %d commands were found: the test does not see them", checked)
	}
}

// The operator's machine may be a node itself, so a command that changes a machine says which one it is for.
func TestPrintedCommandsNameTheirMachine(t *testing.T) {
	changes := regexp.MustCompile(`^(sudo )?(slipway reset|systemctl (start|stop|restart|unmask|disable)|kill|rm|sysctl -w|` +
		`ip \w+ (del|flush|set)|crictl (stop|rm)|etcdctl|mv /etc)`)
	where := regexp.MustCompile(`(?i)\bon (X|a|it|its|the|that|each|every|these|this)\b|\b(here|there|this machine)\b`)
	// The messages of these are about the machine on which they are printed, or Slipway puts a machine's name before them.
	ofOneMachine := regexp.MustCompile(`bootstrap/(initialize/|join/|reset/|local/balancers/|upgrade/(machine|observe).go)|restore/localcluster.go|` +
		`bootstrap/state/declaration/local.go|internal/node/|internal/check/preflight/|^node\w*_linux.go`)
	messages := sourceMessages(t)
	for _, place := range slices.Sorted(maps.Keys(messages)) {
		_, actions := remedy.Call(nil).Parse(messages[place])
		i := slices.IndexFunc(actions.Commands, changes.MatchString)
		if i >= 0 && !where.MatchString(messages[place]) && !ofOneMachine.MatchString(place) {
			t.Errorf("%s: say on which machine to run %s", place, actions.Commands[i])
		}
	}
}

func TestKubectlInARemedyFollowsTheCall(t *testing.T) {
	both := filepath.Join(t.TempDir(), "both.conf")
	if err := os.WriteFile(both, []byte("current-context: b\ncontexts: [{name: a}, {name: b}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ call, message, want string }{
		{"status -f prod.hcl", "kubectl delete node w-1", "slipway kubectl -f prod.hcl delete node w-1"},
		{"join", "kubectl delete node w-1", "slipway kubectl delete node w-1"},
		{"plan -f a.hcl --keys-in-memory", "kubectl get cm -o json | kubectl replace -f -",
			"slipway kubectl -f a.hcl --keys-in-memory get cm -o json | slipway kubectl -f a.hcl --keys-in-memory replace -f -"},
		{"status -f a.hcl", "slipway etcd defrag && sudo slipway apply", "slipway etcd defrag -f a.hcl && sudo slipway apply -f a.hcl"},
		{"kubeconfig -f a.hcl", "kubectl config delete-user u --kubeconfig c", "kubectl config delete-user u --kubeconfig c"},
		{"doctor --kubeconfig other.conf", "kubectl uncordon w-1", "kubectl --kubeconfig other.conf uncordon w-1"},
		{"doctor --kubeconfig other.conf", "slipway kubectl delete node w-1", "kubectl --kubeconfig other.conf delete node w-1"},
		{"doctor --kubeconfig other.conf", "slipway doctor pod web", "slipway doctor pod web --kubeconfig other.conf"},
		{"doctor --kubeconfig " + both, "kubectl uncordon w-1", "kubectl --kubeconfig " + both + " --context b uncordon w-1"},
	} {
		cmd, args, err := newRoot().Find(strings.Fields(test.call))
		if err == nil {
			err = cmd.ParseFlags(args)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := callOf(cmd).Text("`" + test.message + "`"); got != test.want {
			t.Errorf("after slipway %s: got %q, want %q", test.call, got, test.want)
		}
	}
}
