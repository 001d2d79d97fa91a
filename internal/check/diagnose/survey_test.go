package diagnose

import (
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/check/status"
)

// TestStatusProblems: a case is evidence, and a part of each problem that status must list.
func TestStatusProblems(t *testing.T) {
	const (
		shared     = `{hasFile: true, status: {}, survey: {declared: {sharedAddress: 10.0.0.100}, nodes: [`
		holds      = `facts: {addresses: {10.0.0.100: eth0}}`
		volumes    = `{status: {}, deployments: {items: [{metadata: {namespace: slipway-volumes}}]}, survey: {declared: {volumes: true}, nodes: [`
		disk       = `{name: a, volumesDir: /v, facts: {diskTotal: {/v: 42949672960}, `
		oldAddress = `nodes: {items: [{metadata: {name: a}, status: {addresses: [{type: InternalIP, address: 10.0.0.11}],
  conditions: [{type: Ready, status: "True"}]}}]}`
		notReady = `nodes: {items: [{metadata: {name: a}, status: {conditions: [{type: Ready, status: Unknown}]}}]}`
	)
	for name, c := range map[string][]string{
		"one holder":                  {shared + `{name: a, isBalancer: true, ` + holds + `}, {name: b, isBalancer: true}]}}`},
		"no holder":                   {shared + `{name: a, isBalancer: true}]}}`, "0 machines hold the endpoint's address 10.0.0.100"},
		"two holders":                 {shared + `{name: a, isBalancer: true, ` + holds + `}, {name: b, isBalancer: true, ` + holds + `}]}}`, "10.0.0.100 a, b"},
		"a worker has the address":    {shared + `{name: a, isBalancer: true, ` + holds + `}, {name: w, ` + holds + `}]}}`, "w: has the endpoint's address"},
		"kube-proxy has it":           {shared + `{name: a, isBalancer: true, ` + holds + `}, {name: w, facts: {addresses: {10.0.0.100: kube-ipvs0}}}]}}`},
		"a balancer outside the file": {shared + `{name: a, isBalancer: true, ` + holds + `}, {name: w, facts: {running: [keepalived], addresses: {10.0.0.100: eth0}}}]}}`},
		"an external balancer":        {`{status: {}, survey: {nodes: [{name: w, ` + holds + `}]}}`},
		"15 % are free":               {volumes + disk + `diskFree: {/v: 6442450944}}}]}}`},
		"5 % are free":                {volumes + disk + `diskFree: {/v: 2147483648}}}]}}`, "a: the disk with its volumes, /v, has only 2.0 GiB free"},
		"the disk is missing":         {volumes + disk + `volumesDisk: /var}}]}}`, "is not mounted at /var, so no volume is made in /v"},
		"no volumes are declared":     {`{status: {}, survey: {nodes: [` + disk + `volumesDisk: /var}}]}}`},
		"an idle provisioner":         {`{status: {}, survey: {declared: {volumes: true}}}`, "warning: no volume provisioner"},
		"a Node from before a move": {`{status: {}, survey: {nodes: [{name: a, addresses: [10.0.1.11], facts: {hostname: a}}]}, ` + oldAddress + `}`,
			"a: its Node has a false address, so no traffic reaches its pods: it lists the address 10.0.0.11"},
		"a Node with its address": {`{status: {}, survey: {nodes: [{name: a, addresses: [10.0.0.11], facts: {hostname: a}}]}, ` + oldAddress + `}`},
		"a failed chart":          {`status: {charts: [{release: a/b, status: failed}, {release: a/c, status: deployed}]}`, "warning: chart a/b is failed"},
		"a component, but not etcd": {`status: {controlPlane: [{node: a, etcd: {message: x}, scheduler: {healthy: true}, haproxy: {message: refused}}]}`,
			"a: haproxy: refused"},
		"a silent machine is told once": {`{machines: [{Name: a, unreached: timeout}], status: {controlPlane: [{node: a, haproxy: {message: x}}]},
  survey: {etcd: [{node: a, topic: member, what: x}]}}`, "a: the machine does not answer: timeout"},
		"node out": {`{status: {}, survey: {away: [{node: a, state: out, manual: true}]}, ` + notReady + `}`, "warning: a: the machine is out"},
		"maintain is at work": {`{status: {operation: slipway maintain is at work}, survey: {away: [{node: a, state: out}]}, ` + notReady + `}`,
			"warning: a: the machine is out"},
		"maintain has stopped": {`{status: {}, survey: {away: [{node: a, state: out}]}, ` + notReady + `}`,
			"a: the node is not Ready", "StatefulSets cannot leave it", "a: is out: maintain has failed there"},
	} {
		var got []string
		for _, p := range Status(evidence(t, c[0])).Problems {
			text := strings.TrimPrefix(p.Node+": "+p.Message(), ": ")
			if p.Warning {
				text = "warning: " + text
			}
			got = append(got, text)
		}
		if !slices.EqualFunc(got, c[1:], strings.Contains) {
			t.Errorf("%s: got %q, want %q", name, got, c[1:])
		}
	}
}

// TestFirstRemedy checks that doctor begins with a remedy that no other finding makes a command refuse.
func TestFirstRemedy(t *testing.T) {
	const (
		plane    = `{Name: cp-3, role: control-plane}`
		dead     = `{Name: cp-1, role: control-plane, unreached: timeout}`
		newKey   = `role: control-plane, unreached: new key, loginRemedy: scan it, signs: {login: {result: 4}`
		noLeader = `noAPI: refused, survey: {etcd: [{topic: quorum, what: no quorum}]}`
		lost     = `planes: {planes: [{name: cp-1, declared: true, votes: true}, {name: cp-3, declared: true, votes: true, connected: true, inCluster: true}]}`
		damaged  = `planes: {planes: [{name: cp-1, votes: true, connected: true, unfit: is damaged}, {name: cp-3, declared: true, votes: true, connected: true}]}`
		webhook  = `validating: {items: [{metadata: {name: guard}, webhooks: [{name: guard.test,
  clientConfig: {service: {namespace: a, name: gone}}, rules: [{apiGroups: ["*"]}]}]}]}`
	)
	for name, c := range map[string]struct {
		machines, rest string
		health         status.Health
		want, never    string
	}{
		"all dead machines at once": {dead + `, {Name: w-1, unreached: timeout}, ` + plane, ``, status.Degraded, "apply --gone cp-1,w-1`", "restore"},
		"the living come first":     {dead + `, {Name: w-1, unreached: x, signs: {heartbeat: true}}, ` + plane, ``, status.Degraded, "check sshd,", "w-1`"},
		"so does a full disk":       {dead + `, {Name: w-1, gauges: [{kind: disk space, used: 9, total: 9}]}, ` + plane, ``, status.Degraded, "du ", "restore"},
		"so does a webhook":         {dead + `, ` + plane, webhook, status.Degraded, "patch validatingwebhookconfiguration guard", "restore"},
		"so does a member that is cut off": {dead + `, {Name: cp-2, staticPods: [{name: etcd, trouble: fails, detail: NO LEADER}]}, ` + plane,
			``, status.Degraded, "check port 2380", "restore"},
		"the BMC says on":        {`{Name: w-1, unreached: x, signs: {power: {asked: true}}}`, ``, status.Degraded, "power off w-1", "--gone"},
		"the only control plane": {dead, `noAPI: refused`, status.Down, "restore BACKUP --gone cp-1 --accept replace-original", "apply --gone"},
		"new host keys, and they vote": {`{Name: cp-1, ` + newKey + `, ports: [{server: 2}]}}, ` + plane, noLeader,
			status.Degraded, "scan it", "--gone"},
		"new host keys, and the endpoint serves": {`{Name: cp-1, ` + newKey + `}}, ` + plane, noLeader + `, servingEndpoint: it serves`,
			status.Degraded, "scan it", "--gone"},
		"a lost quorum": {`{Name: w-1, unreached: timeout}, ` + dead + `, ` + plane, `noAPI: refused, survey: {` + lost + `}`,
			status.Down, "recover --gone cp-1`, which makes a cluster of what is left. Before that, also `delete node \"w-1\"`", "apply --gone"},
		"damaged data without a quorum": {`{Name: cp-1, role: control-plane, damagedData: x, staticPods: [{name: etcd}]}, ` + plane,
			`noAPI: refused, survey: {` + damaged + `}`, status.Down, "etcd recover", "moves the data aside"},
		"an unfinished restore": {dead + `, ` + plane, `survey: {restore: {message: unfinished, remedy: restore again}, ` + lost + `}`,
			status.Degraded, "restore BACKUP --gone cp-1 --accept replace-original", "recover"},
		"all control planes": {dead + `, {Name: cp-2, role: control-plane, unreached: timeout}`,
			`noAPI: refused, survey: {planes: {snapshot: /s.slipway, planes: [{name: cp-1}, {name: cp-2}]}}`,
			status.Down, "restore /s.slipway --gone cp-1,cp-2 --accept replace-original", "apply --gone"},
		"an unfinished rollback": {dead + `, ` + plane, `survey: {version: {back: true, begun: "2026-01-01T11:00:00Z"}}`,
			status.Degraded, "`slipway rollback`", "apply --gone"},
		"damaged data in a rollback": {`{Name: cp-1, role: control-plane, damagedData: x, staticPods: [{name: etcd}]}, ` + plane,
			`survey: {version: {back: true, begun: "2026-01-01T11:00:00Z"}}`, status.Degraded, "`slipway rollback` moves", "`slipway apply` moves"},
		"an unfinished upgrade": {dead + `, ` + plane, `survey: {version: {to: 1.37.3, begun: "2026-01-01T11:00:00Z"}}`,
			status.Degraded, "apply --gone cp-1` with `kubernetes = \"1.37.3\"`", "restore"},
	} {
		d := Cluster(evidence(t, `{hasFile: true, status: {}, machines: [`+c.machines+`], `+c.rest+`}`))
		if d.Health != c.health || len(d.Findings) == 0 || !strings.Contains(d.Findings[0].Remedy, c.want) {
			t.Errorf("%s: got %s and %+v, want %s and first a remedy with %q", name, d.Health, d.Findings, c.health, c.want)
		}
		if i := slices.IndexFunc(d.Findings, func(f status.Finding) bool { return strings.Contains(f.Remedy, c.never) }); i >= 0 {
			t.Errorf("%s: the remedy %q has %q", name, d.Findings[i].Remedy, c.never)
		}
	}
}

// On a node, doctor cannot examine the other control planes.
func TestFirstRemedyOnANode(t *testing.T) {
	const (
		noQuorum = `noAPI: refused, survey: {etcd: [{topic: quorum, what: no quorum, remedy: bring it back}]}`
		damaged  = `machines: [{Name: cp-1, role: control-plane, damagedData: x, staticPods: [{name: etcd}]}],
  status: {etcd: [{name: cp-1, node: cp-1, id: "1"}, {name: cp-2, node: cp-2, id: "2", answers: true}]}`
	)
	for text, want := range map[string]string{
		`machines: [{Name: cp-1}], status: {etcd: [{node: cp-1, id: "1", answers: true}, {node: cp-2, id: "2"}]}, ` + noQuorum: "`slipway doctor` on cp-2 says",
		damaged + `, ` + noQuorum: "`slipway reset --accept stale-node` on cp-1",
		damaged:                   "`slipway reset` on cp-1",
	} {
		if found := Cluster(evidence(t, "{"+text+"}")).Findings; len(found) == 0 || !strings.HasPrefix(found[0].Remedy, want) {
			t.Errorf("%s: got %+v, want first %q", text, found, want)
		}
	}
}

// TestRemedyWithoutKeys: the state directory is lost, too. A bare machine in the file is no control plane of the cluster.
func TestRemedyWithoutKeys(t *testing.T) {
	const (
		machines = `{Name: cp-1, role: control-plane, unreached: timeout}, {Name: w-1, services: [{name: kubelet}]},
  {Name: cp-2, role: control-plane, services: [{name: containerd, trouble: is not installed}, {name: kubelet, trouble: is not installed}]}`
		want = "restore BACKUP --identity FILE --ca-hash HASH --gone cp-1 --accept replace-original"
	)
	d := Cluster(evidence(t, `{hasFile: true, noAPI: refused, machines: [`+machines+`]}`))
	if len(d.Findings) == 0 || !strings.Contains(d.Findings[0].Remedy, want) {
		t.Errorf("got %+v, want first a remedy with %q", d.Findings, want)
	}
}
