package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/shellquote"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// slowFsync is etcd's usual heartbeat: a leader that waits so long for its disk misses it.
const slowFsync = 100 * time.Millisecond

func checkControlPlane(e *Evidence) (out []*finding) {
	if e.NoAPI != "" {
		out = append(out, noAPI(e))
	}
	if e.Unlisted != "" {
		out = append(out, failure(symptom.of(""), "the cluster's objects cannot be listed").seen(e.Unlisted).maybeFrom(ofControlPlanes(e, apiServer)...).
			fix("use an administrator's kubeconfig; if you do, look at the load of the API servers"))
	}
	for _, leader := range []struct {
		name string
		does kind
	}{{layout.ControllerManager, controllers}, {layout.Scheduler, scheduling}} {
		if l := find(e.Leases.Items, metav1.NamespaceSystem, leader.name); l != nil && l.Spec.RenewTime != nil {
			holder, _, _ := strings.Cut(ptr.Deref(l.Spec.HolderIdentity, ""), "_")
			renewed := e.clusterTime(holder, l.Spec.RenewTime.Time)
			duration := time.Duration(ptr.Deref(l.Spec.LeaseDurationSeconds, 0)) * time.Second
			if e.age(renewed) < duration+leaseOverdue { // a successor must wait until the Lease has ended
				continue
			}
			out = append(out, failure(leader.does.of(""), "no %s is at work", leader.name).since(renewed).
				seen(fmt.Sprintf("its Lease is held by %q, and was renewed %s", holder, e.ago(renewed))).
				maybeFrom(ofControlPlanes(e, programKind(leader.name))...).fix("`kubectl -n kube-system logs -l component=%s --prefix`", leader.name))
		}
	}
	if voters := countVoters(e); voters > 0 && voters%2 == 0 {
		out = append(out, advice(remark.of(""), "etcd has an even number of voters").fix("add a control plane when you can").
			seen(fmt.Sprintf("%d survive no more failures than %d would", voters, voters-1)))
	}
	for _, m := range e.Machines {
		if m.Fsync > slowFsync && !m.SlowDiskAllowed {
			f := advice(remark.of(""), "etcd's disk is slow").fix("give etcd an SSD of its own; `slipway etcd status` compares the members").
				seen(fmt.Sprintf("1 of 100 writes since its start took more than %s; 10ms is good", m.Fsync.Round(time.Millisecond)))
			f.Node, out = m.Name, append(out, f)
		}
	}
	return out
}

func noAPI(e *Evidence) *finding {
	const what = "no API server is ready"
	f := failure(api.of(""), what).seen(strings.TrimPrefix(e.NoAPI, what+": ")).maybeFrom(ofControlPlanes(e, apiServer)...)
	if f.listed = true; e.Status == nil {
		return f.fix("run `slipway doctor` on a control plane, or with the cluster file")
	}
	if e.servesElsewhere() {
		f.What += " on the machines that can be examined"
		f.maybeFrom(login.of(anyOne))
	}
	return f.fix("`journalctl -u kubelet` and /var/log/pods on a control plane show why; %s", e.Survey.Remedies.Repair("repairs what differs"))
}

// isDown reports whether the cluster has no API or no quorum.
func isDown(e *Evidence) bool {
	return (e.NoAPI != "" || slices.ContainsFunc(e.Survey.Etcd, isAboutQuorum)) && !e.servesElsewhere()
}

func isAboutQuorum(p check.Problem) bool { return p.Topic == check.TopicQuorum }

// checkEtcd reports the problems of slipway etcd status, except those that only show that a machine cannot be examined.
func checkEtcd(e *Evidence) (out []*finding) {
	for _, p := range e.Survey.Etcd {
		switch {
		case e.isUnreached(p.Node):
		case p.Topic == check.TopicEtcdMember:
			out = append(out, adopt(p, etcdVote.of(p.Node)))
		case !isAboutQuorum(p):
			out = append(out, adopt(p, symptom.of("")))
		case e.Survey.Planes.IsLost(), e.servesElsewhere():
		case majorityAnswers(e): // the commands that repair or remove the other members need a quorum
			f := adopt(p, quorum.of(""))
			f.turn, out = repair, append(out, f)
		case e.Survey.Restore != nil, e.Survey.Recovery != nil: // it has stopped the members
			out = append(out, adopt(p, quorum.of("")).maybeFrom(operation.of("")))
		default:
			out = append(out, adopt(p, quorum.of("")).maybeFrom(ofControlPlanes(e, etcdProcess)...).fix("%s%s", askOthers(e), p.Remedy))
		}
	}
	if e.Survey.Planes.IsLost() {
		out = append(out, lostQuorum(e))
	}
	return out
}

// majorityAnswers reports whether enough of etcd's voters answer to elect a leader.
func majorityAnswers(e *Evidence) bool {
	voters := slices.DeleteFunc(slices.Clone(e.Status.Etcd), func(m status.EtcdMember) bool { return m.ID == "" || m.Learner })
	answering := slices.DeleteFunc(slices.Clone(voters), func(m status.EtcdMember) bool { return !m.Answers })
	return len(voters) > 0 && status.NewMajority(len(voters), len(answering)).HasQuorum()
}

// askOthers begins the remedy for a lost quorum, if the command runs on a node, and other control planes do not answer.
func askOthers(e *Evidence) (text string) {
	if e.HasFile || e.Survey.Planes.LatestElsewhere() != "" {
		return ""
	}
	var unseen []string
	for _, member := range e.Status.Etcd {
		if member.Node != "" && member.ID != "" && !member.Answers && !e.isExamined(member.Node) {
			unseen = append(unseen, member.Node)
		}
	}
	if len(unseen) > 0 {
		text = "`slipway doctor` on " + sanitize.JoinWithAnd(unseen) + " says what is wrong with a machine that runs. "
	}
	if text += endFailedJoins(e, unseen); text == "" {
		return ""
	}
	return text + "Otherwise: "
}

// endFailedJoins returns a sentence for each declared control plane that is silent, and not among the known members.
func endFailedJoins(e *Evidence, members []string) (text string) {
	for _, name := range e.Survey.Planes.Needs(recoveryplan.Command{}).Gone {
		if !e.isExamined(name) && !slices.Contains(members, name) {
			text += "If the join of " + name + " has failed, `slipway reset --accept stale-node` on " + name + " ends it. "
		}
	}
	return text
}

func (e *Evidence) isExamined(name string) bool {
	return slices.ContainsFunc(e.Machines, func(m Machine) bool { return m.Name == name })
}

// lostQuorum returns the finding about a quorum that does not come back by itself. Its only causes are those that have
// the same remedy, because another one would be refused.
func lostQuorum(e *Evidence) *finding {
	f := Error{Message: e.Survey.Planes.Describe()}.finding(quorum.of("")).fix("%s%s", askOthers(e), dataRemedy(e))
	f.turn = wayBack
	for _, m := range controlPlanes(e) {
		if m.isSilent() {
			f.maybeFrom(hardware.of(m.Name))
		} else if m.DamagedData != "" {
			f.maybeFrom(etcdProcess.of(m.Name))
		}
	}
	return f
}

// countVoters returns the number of etcd's voters, or 0 unless all members are healthy.
func countVoters(e *Evidence) (voters int) {
	for _, m := range ptr.Deref(e.Status, status.Status{}).Etcd {
		if !m.Healthy || m.Learner {
			return 0
		}
		voters++
	}
	return voters
}

// controlPlanes returns the machines that are known to be control planes.
func controlPlanes(e *Evidence) []Machine {
	return slices.DeleteFunc(slices.Clone(e.Machines), func(m Machine) bool { return m.Role != config.ControlPlane })
}

// runningMember returns the first member of etcd that is known to answer, or nil.
func runningMember(e *Evidence) *status.EtcdMember {
	if e.Status == nil {
		return nil
	}
	if i := slices.IndexFunc(e.Status.Etcd, func(m status.EtcdMember) bool { return m.Answers }); i >= 0 {
		return &e.Status.Etcd[i]
	}
	return nil
}

// brokenEtcd tells a member that fails from one that only suffers from the others.
func brokenEtcd(e *Evidence, f *finding, p node.ProgramStatus) *finding {
	switch {
	case strings.Contains(p.Detail, "NOSPACE"):
		f.What = "etcd is full and accepts no writes"
		f.fix("`slipway etcd defrag --compact`")
	case strings.Contains(p.Detail, "CORRUPT"):
		f.What = "etcd's members hold different data"
		f.fix(remedy.ReplaceCorrupt)
	case strings.Contains(p.Detail, "NO LEADER"):
		f.part.kind, f.What = etcdVote, "etcd has no leader: this member does not reach a majority"
		f.fix("check port 2380 between the control planes; `slipway etcd status` says more")
		if e.NoAPI != "" {
			f.maybeFrom(ofControlPlanes(e, etcdProcess)...)
		} else { // the others have a quorum, so this one is cut off
			f.turn = repair
		}
	case p.PID != 0 && p.Stall == "":
		f.fix("restart it. If it hangs again while the other members are healthy, replace it with "+
			"`slipway etcd remove %s` and `slipway apply`. To restart it, on the machine: `kill -KILL %d`", shellquote.Name(f.Node), p.PID)
	case p.PID == 0 && runningMember(e) != nil:
		f.fix("%s. %s", f.Remedy, e.Remedies.StoppedMember(shellquote.Name(runningMember(e).Name)))
	}
	return f
}

func checkAPIServices(e *Evidence) (out []*finding) {
	for _, a := range e.APIServices.Items {
		c := a.Unavailable()
		if c == nil {
			continue
		}
		at := a.Spec.Service
		f := failure(apiService.of(a.Metadata.Name), "APIService %s is unavailable", a.Metadata.Name).seen(c.Reason+": "+c.Message).
			since(c.LastTransitionTime.Time).maybeFrom(service.of(at.Namespace+"/"+at.Name), paths.of(anyOne)).
			fix("`slipway doctor service %s -n %s`; if it is gone for good: `kubectl delete apiservice %s`", shellquote.Name(at.Name), shellquote.Name(at.Namespace), a.Metadata.Name)
		if s := find(e.Services.Items, at.Namespace, at.Name); s != nil {
			f.maybeFrom(configOf(s)...)
			for _, p := range newServiceCase(e, s).all {
				f.maybeFrom(readiness.of(p.Spec.NodeName))
			}
		}
		out = append(out, f)
	}
	return out
}

// slowWebhook is the mean time of a call from which users notice it.
const slowWebhook = time.Second

func checkWebhooks(e *Evidence) (out []*finding) {
	for _, w := range kube.ListWebhooks(e.Validating.Items, e.Mutating.Items) {
		out = append(out, checkWebhook(e, w)...)
	}
	return out
}

// mayBlockRepairs reports whether w sees Kubernetes' own objects, such as Nodes and pods, and refuses them while it is down.
func mayBlockRepairs(w kube.Webhook) bool {
	isBasic := func(group string) bool {
		return group == "*" || group == "" || group == "apps" || strings.HasSuffix(group, ".k8s.io")
	}
	return w.Blocks() && slices.ContainsFunc(w.Rules, func(r admissionv1.RuleWithOperations) bool { return slices.ContainsFunc(r.APIGroups, isBasic) })
}

// blocksWrites reports whether the named webhook has refused a write of the kind that every command needs for its lock.
func blocksWrites(e *Evidence, name string) bool {
	return slices.ContainsFunc(e.Survey.Failed, func(t FailedTest) bool {
		return t.Kind == WriteTest && kube.FailedWebhookIn(t.Error.Message) == name
	})
}

func checkWebhook(e *Evidence, w kube.Webhook) []*finding {
	name, object := w.Name, w.Object
	f := failure(webhook.of(name), "the admission webhook %s fails", name).seen("it belongs to "+object).fix("%s", w.DownRemedy())
	if ptr.Deref(w.Policy, admissionv1.Fail) == admissionv1.Ignore {
		f.Warning = true
		f.fix("repair its server; if that is gone for good: `kubectl delete %s`", object)
	}
	if mayBlockRepairs(w) {
		f.turn = urgent
	}
	if at := w.Client.Service; at != nil {
		if f.turn != urgent { // otherwise the remedy of a cause would hide the one that must come first
			f.maybeFrom(service.of(at.Namespace + "/" + at.Name))
		}
		if s := find(e.Services.Items, at.Namespace, at.Name); s == nil {
			return []*finding{f.seen("its Service " + at.Namespace + "/" + at.Name + " does not exist")}
		} else if s.Spec.ExternalName == "" && !hasEndpoints(e, at.Namespace, at.Name) {
			return []*finding{f.seen("its Service " + id(s) + " has no ready endpoint")}
		}
		if !blocksWrites(e, name) {
			f.maybeFrom(paths.of(anyOne))
		}
	}
	for _, t := range e.Survey.Failed {
		if (t.Kind == WebhookTest && t.Subject == name) || kube.FailedWebhookIn(t.Error.Message) == name {
			return []*finding{f.seen(t.Error.Message)}
		}
	}
	for _, why := range e.Survey.MetalLB {
		if kube.FailedWebhookIn(why) == name {
			return []*finding{f.seen(why)}
		}
	}
	if took := e.Usage.Webhooks[name]; took >= slowWebhook {
		f.Warning, f.turn, f.What = true, byKind, "the admission webhook "+name+" is slow"
		f.fix("give its server more processor time, or narrow its rules: `kubectl edit %s`", object)
		return []*finding{f.seen(fmt.Sprintf("a call takes %s on average", took.Round(100*time.Millisecond)))}
	}
	return nil
}
