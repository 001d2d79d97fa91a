package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
)

// finding is a problem with its place in the graph of causes. [link] decides whether it is a cause or a consequence.
type finding struct {
	check.Problem
	harmless bool // only with Warning: the state is normal; see [suspect]
	advisory bool // only with Warning: it names a risk, and does not put the cluster's health in doubt
	intended bool // only with Warning: it stays a warning, whatever it explains
	specific bool // its own text and remedy are better than a guess, so no suspect is its cause
	turn     turn
	listed   bool      // status lists it, even if it has a cause
	part     part      // what the problem is about
	needs    []part    // possible causes, beside those of [part.needs]
	due      time.Time // the finding is dropped before this time, since the problem may pass by itself
	cause    *finding  // nil for a root cause
}

// failure returns a finding that p does not work.
func failure(p part, format string, args ...any) *finding {
	f := &finding{Problem: check.Problem{What: fmt.Sprintf(format, args...)}, part: p}
	if p.kind.perNode() {
		f.Node = p.name
	}
	return f
}

// warning returns a finding that is reported as a warning, or as a failure if it explains one.
func warning(p part, format string, args ...any) *finding {
	f := failure(p, format, args...)
	f.Warning = true
	return f
}

// advice is like [warning], for something that makes no request fail, such as a cordon or a slow disk.
func advice(p part, format string, args ...any) *finding {
	f := warning(p, format, args...)
	f.advisory = true
	return f
}

// suspect returns a finding about something normal, such as a taint. It is reported only if nothing else explains a
// failure.
func suspect(p part, format string, args ...any) *finding {
	f := warning(p, format, args...)
	f.harmless = true
	return f
}

// seen adds evidence, without the lines that are empty.
func (f *finding) seen(lines ...string) *finding {
	f.Evidence = slices.DeleteFunc(append(f.Evidence, lines...), func(line string) bool { return line == "" })
	return f
}

// fix sets the remedy.
func (f *finding) fix(format string, args ...any) *finding {
	f.Remedy = fmt.Sprintf(format, args...)
	return f
}

// maybeFrom adds parts whose failure would explain f.
func (f *finding) maybeFrom(parts ...part) *finding {
	f.needs = append(f.needs, parts...)
	return f
}

// maybeOn adds these kinds of part on each of nodes to the possible causes of f.
func (f *finding) maybeOn(nodes []string, kinds ...kind) *finding {
	for _, name := range nodes {
		for _, k := range kinds {
			f.maybeFrom(k.of(name))
		}
	}
	return f
}

// on sets the node of a finding whose part is the cluster's.
func (f *finding) on(node string) *finding {
	f.Node = node
	return f
}

// since suppresses f until the problem, which began at t, has lasted for [check.GracePeriod].
func (f *finding) since(t time.Time) *finding {
	f.due = t.Add(check.GracePeriod)
	return f
}

// turn says when the remedy of a finding should be followed, if the kind of its part does not.
type turn int

const (
	byKind turn = iota
	// urgent is for what makes the commands fail that the other remedies name.
	urgent
	// repair is for a living machine that a command would wait for in vain, as it does for one whose hardware fails.
	repair
	// wayBack is for the command that gives machines up, or gives etcd its data back. It needs the living machines
	// repaired, and any other command is refused before it.
	wayBack
	// late is for an apply that cannot end before the other machines are repaired.
	late
)

// rank orders findings as their remedies should be followed: the smaller comes first.
func (f *finding) rank() int {
	switch {
	case f.turn == urgent:
		return -4
	case f.turn == wayBack:
		return -1
	case f.turn == late:
		return int(operation)
	case f.part.kind == login && f.turn == byKind: // most remedies need it
		return -3
	case f.turn == repair, f.part.kind == hardware:
		return -2
	}
	return int(f.part.kind)
}

// headline returns what is wrong, after the name of the node if there is one.
func (f *finding) headline() string { return strings.TrimPrefix(f.Node+": "+f.What, ": ") }

// labelled returns "label: text", or "" if text is empty.
func labelled(label, text string) string {
	if text == "" {
		return ""
	}
	return label + ": " + text
}

// step is one thing that must hold for an object to work. Its check may rely on the steps before it.
type step struct {
	name  string
	check func() *finding
}

// follow goes to the first step that fails. It returns that finding, or none.
func follow(steps []step) (path []status.Step, found []*finding) {
	for _, s := range steps {
		if f := s.check(); f != nil {
			return append(path, status.Step{Name: s.name, Failed: sanitize.Line(f.What)}), []*finding{f}
		}
		path = append(path, status.Step{Name: s.name})
	}
	return path, nil
}

// followAll follows the steps of each item.
func followAll[T any](e *Evidence, items []T, steps func(*Evidence, *T) []step) (out []*finding) {
	for i := range items {
		_, found := follow(steps(e, &items[i]))
		out = append(out, found...)
	}
	return out
}

// part is something that can fail: the kubelet of w-1, the Service shop/web, the quorum.
type part struct {
	kind kind
	name string // of a node or an object; "" if the cluster has only one
}

// anyOne stands for all parts of a kind.
const anyOne = "*"

// kind is in the order in which findings are shown: what others stand on comes first.
type kind int

const (
	// Each node has these.
	hardware kind = iota
	firewall      // or whatever else drops its packets
	containerRuntime
	kubelet
	etcdProcess
	etcdVote
	apiServer
	controllerManager
	scheduler
	haproxy
	keepalived
	wayToEndpoint
	wayToAPI
	cni
	podNetwork
	proxy
	resolver
	readiness
	pressure
	kubeletPort
	cordon
	login // over SSH; nothing needs it
	// The cluster has these.
	quorum
	operation
	api
	endpoint
	controllers
	scheduling
	cfg // an object of Slipway's
	webhook
	networkPolicy
	workload
	claim
	service
	apiService
	paths
	symptom // nothing needs it, and two of them have nothing to do with each other
	remark  // like a symptom, but shown last
)

func (k kind) of(name string) part { return part{k, name} }

func (k kind) perNode() bool { return k < quorum }

func systemWorkload(name string) part { return workload.of(metav1.NamespaceSystem + "/" + name) }

// needs are the parts without which p fails.
func (p part) needs() []part {
	switch n := p.name; p.kind {
	case containerRuntime, resolver, pressure, wayToEndpoint:
		return []part{hardware.of(n)}
	case kubelet:
		return []part{containerRuntime.of(n)}
	case etcdProcess, haproxy, keepalived:
		return []part{kubelet.of(n)}
	case etcdVote:
		return []part{etcdProcess.of(n), quorum.of(""), firewall.of(n)}
	case apiServer:
		return []part{etcdVote.of(n)}
	case controllerManager, scheduler:
		return []part{apiServer.of(n)}
	case wayToAPI:
		return []part{kubelet.of(n), apiServer.of(n), haproxy.of(n), api.of(""), endpoint.of(""), wayToEndpoint.of(n)}
	case cni, podNetwork:
		return []part{hardware.of(n), wayToEndpoint.of(n), systemWorkload("slipway-network")}
	case proxy:
		return []part{hardware.of(n), wayToEndpoint.of(n), systemWorkload("kube-proxy")}
	case readiness, kubeletPort:
		return []part{wayToAPI.of(n)}
	}
	return nil
}

// programKind returns the kind of the named service or static pod, or symptom if the name is unknown.
func programKind(name string) kind {
	if k, ok := map[string]kind{
		"containerd": containerRuntime, "kubelet": kubelet, "etcd": etcdProcess, layout.APIServer: apiServer,
		layout.ControllerManager: controllerManager, layout.Scheduler: scheduler, "haproxy": haproxy, "keepalived": keepalived,
	}[name]; ok {
		return k
	}
	return symptom
}

// readerOf returns the kind of part that depends on a machine's file or setting. The first matching word decides.
func readerOf(resourceID string) kind {
	for _, r := range []struct {
		word string
		kind kind
	}{
		{"image ", containerRuntime}, {"bin/kube", kubelet},
		{"apiserver", apiServer}, {"containerd", containerRuntime}, {"runc", containerRuntime}, {"kubelet", kubelet}, {"swap", kubelet},
		{layout.PKI + "/ca.crt", kubelet}, {"/etcd/", etcdProcess}, {"/etcd.yaml", etcdProcess}, {layout.Etcd, etcdProcess},
		{"controller-manager", controllerManager}, {"scheduler", scheduler}, {"haproxy", haproxy}, {"keepalived", keepalived},
		{"cni", cni}, {"sysctl net.", podNetwork}, {"module ", podNetwork}, {"admin.conf", symptom}, {layout.Kubernetes, apiServer},
	} {
		if strings.Contains(resourceID, r.word) {
			return r.kind
		}
	}
	return symptom
}

// ofControlPlanes are the parts of that kind on all machines that could have one.
func ofControlPlanes(e *Evidence, k kind) (out []part) {
	for _, m := range e.Machines {
		if m.Role != config.Worker {
			out = append(out, k.of(m.Name))
		}
	}
	return out
}
