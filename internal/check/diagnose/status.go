package diagnose

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/certificates"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// Status completes e.Status, which must not be nil, and returns it. It sets the verdict, and adds the causes that count
// for the verdict and that no problem covers.
func Status(e *Evidence) *status.Status {
	d, all := judge(e)
	s, known := e.Status, slices.Clone(e.Status.Problems)
	s.Health = d.Health
	consequences := consequencesByRoot(all)
	for _, f := range all {
		counts := f.cause == nil && !f.intended && (len(consequences[f]) > 0 || !f.harmless && !f.advisory)
		covers := func(p check.Problem) bool {
			return p.Node == f.Node && (p.What == f.What || p.Node != "" && !p.Warning)
		}
		if counts && !f.listed && f.part.kind != api && !slices.ContainsFunc(known, covers) {
			shown := merge(nil, f, consequences[f])[0]
			s.Problems = append(s.Problems, check.Problem{
				Node: sanitize.Line(f.Node), What: shown.What, Evidence: shown.Evidence, Remedy: shown.Remedy, Warning: shown.Warning,
			})
		}
	}
	return s
}

// Etcd returns the verdict about a cluster of which only these problems of etcd are known.
func Etcd(problems []check.Problem) status.Health {
	return Cluster(&Evidence{Brief: true, Status: &status.Status{Problems: problems}}).Health
}

// healthWith returns the best verdict that a cluster with the problem p can have.
func healthWith(p check.Problem) status.Health {
	mayFailUsers := []check.Topic{check.TopicWorkloads, check.TopicControllers, check.TopicNodeSummary}
	switch {
	case p.Topic == check.TopicQuorum, p.Topic == check.TopicAPI:
		return status.Down
	case !p.Warning:
		return status.Degraded
	case slices.Contains(mayFailUsers, p.Topic):
		return status.Uncertain
	}
	return status.Healthy
}

// addUnexplained makes d at least as bad as each problem of status. [checkStatus] leaves some to other checks, which may
// find nothing, or nothing yet. Such a problem becomes a finding.
func addUnexplained(e *Evidence, d *status.Diagnosis) {
	if e.Status == nil {
		return
	}
	rank := func(h status.Health) int {
		return slices.Index([]status.Health{status.Healthy, status.Uncertain, status.Degraded, status.Down}, h)
	}
	explained := rank(d.Health)
	var failures []status.Finding
	for _, p := range e.Status.Problems {
		h := healthWith(p)
		switch {
		case rank(h) <= explained || !hasOwnCheck(e, p):
		case p.Warning:
			d.Findings = merge(d.Findings, &finding{Problem: p}, nil)
		default:
			failures = merge(failures, &finding{Problem: p}, nil)
		}
		if rank(h) > rank(d.Health) {
			d.Health = h
		}
	}
	d.Findings = slices.Insert(d.Findings, 0, failures...)
}

// hasOwnCheck reports whether another check says more about p.
func hasOwnCheck(e *Evidence, p check.Problem) bool {
	switch p.Topic {
	case check.TopicMachine, check.TopicAPI, check.TopicCertificates, check.TopicAway, check.TopicWorkloads, check.TopicControllers:
		return true
	case check.TopicPods:
		return len(e.Pods.Items) > 0
	case check.TopicSubnetLease:
		return len(e.IgnoredLeases) > 0
	case check.TopicKubelet:
		return e.Kubelets[p.Node] != ""
	}
	return false
}

// checkStatus turns the problems of "slipway status" into findings. Most are symptoms, whose causes other checks
// find.
func checkStatus(e *Evidence) (out []*finding) {
	if e.Status == nil {
		return nil
	}
	for _, p := range e.Status.Problems {
		if hasOwnCheck(e, p) {
			continue
		}
		f := failure(symptom.of(""), "%s", p.What).seen(p.Evidence...)
		f.Node, f.Remedy = p.Node, p.Remedy
		place(e, f, p)
		f.listed, f.Warning, f.advisory = true, p.Warning, healthWith(p) == status.Healthy
		out = append(out, f)
	}
	return out
}

// place sets the part that f is about and its possible causes, by the topic of p.
func place(e *Evidence, f *finding, p check.Problem) {
	onNodes := func(kinds ...kind) {
		for _, name := range append([]string{p.Node}, p.Nodes...) {
			for _, k := range kinds {
				f.maybeFrom(k.of(name))
			}
		}
	}
	switch p.Topic {
	case check.TopicOperation:
		f.part = operation.of(p.Node)
	case check.TopicNode:
		f.part = readiness.of(p.Node)
	case check.TopicEtcdMember:
		f.part = etcdVote.of(p.Node)
	case check.TopicQuorum:
		f.part, f.needs = quorum.of(""), ofControlPlanes(e, etcdProcess)
	case check.TopicEndpoint:
		f.part, f.needs = endpoint.of(""), slices.Concat(ofControlPlanes(e, keepalived), ofControlPlanes(e, haproxy), ofControlPlanes(e, firewall))
		f.maybeFrom(api.of(""))
		onNodes(hardware)
	case check.TopicKubelet:
		*f = *unusableKubelet(e, p.Node, p.Message())
		onNodes(apiServer)
	case check.TopicPodStart:
		onNodes(hardware, containerRuntime, cni, kubelet, resolver)
		f.fix("repair what the evidence names; if Slipway has put it there: %s", e.Repair)
	case check.TopicTokens, check.TopicServerKeys:
		f.specific = true // the server has answered, so the way to it works
		if onNodes(apiServer); p.Nodes == nil {
			f.maybeFrom(ofControlPlanes(e, apiServer)...)
		}
	case check.TopicWebhook:
		f.maybeFrom(webhook.of(p.Webhook))
	case check.TopicWrites:
		f.maybeFrom(webhook.of(anyOne)).maybeFrom(ofControlPlanes(e, etcdVote)...)
	case check.TopicAdmission:
		f.maybeFrom(webhook.of(anyOne))
	case check.TopicPodTraffic:
		f.part = paths.of(p.Node)
		onNodes(podNetwork, firewall, cni)
	case check.TopicMTU:
		f.part = paths.of("MTU")
		for _, m := range e.Machines {
			if slices.Contains(p.Nodes, m.Name) {
				f.seen(interfaces(&m))
				if tooNarrow(e, &m) {
					f.maybeFrom(firewall.of(m.Name))
				}
			}
		}
	case check.TopicServices:
		f.maybeFrom(cfg.of("kube-proxy"))
		onNodes(proxy, podNetwork, firewall)
		f.maybeFrom(ofControlPlanes(e, apiServer)...) // the test uses the Service kubernetes
	case check.TopicDNS:
		f.maybeFrom(service.of("kube-system/kube-dns"), systemWorkload("coredns"), cfg.of("dns"), networkPolicy.of("dns"), paths.of(anyOne))
		onNodes(proxy, podNetwork, firewall)
	case check.TopicNodeSummary:
		f.maybeFrom(systemWorkload("kubelet-approver"), cfg.of("approver"), webhook.of(anyOne))
	case check.TopicPolicies:
		f.maybeFrom(systemWorkload("slipway-network"), cfg.of("slipway-network"))
		onNodes(readiness)
	default:
		f.part = programKind(p.Component).of(p.Node)
	}
}

func checkCertificates(e *Evidence, m *Machine) (out []*finding) {
	for _, c := range certificates.Judge(m.Certificates, m.Time, e.Remedies) {
		f := &finding{Problem: c.Problem, part: remark.of(""), advisory: !strings.Contains(c.What, "cannot be read")}
		if c.Broken != "" {
			f.part = readerOf(c.Broken).of(m.Name)
		}
		out = append(out, f)
	}
	return out
}

// belongsToOperator reports whether a custom resource owns the budget or one of its pods. Such an operator usually frees
// a pod when its node is cordoned.
func belongsToOperator(e *Evidence, b *policyv1.PodDisruptionBudget) bool {
	isCustom := func(o metav1.OwnerReference) bool { return strings.Contains(o.APIVersion, ".") }
	return slices.ContainsFunc(b.OwnerReferences, isCustom) || slices.ContainsFunc(e.Pods.Items, func(p corev1.Pod) bool {
		return kube.BudgetCovers(b, &p) && slices.ContainsFunc(p.OwnerReferences, isCustom)
	})
}

// checkUpgrade finds what would stop the next upgrade.
func checkUpgrade(e *Evidence) (out []*finding) {
	for _, b := range e.Budgets.Items {
		if why := kube.StuckBudgetReason(b); why != "" && !belongsToOperator(e, &b) {
			out = append(out, advice(symptom.of(""), "PodDisruptionBudget %s blocks every drain", id(&b)).seen(why).
				fix("run more replicas, or: `kubectl -n %s edit pdb %s`", b.Namespace, b.Name))
		}
	}
	if len(e.Usage.RemovedAPIs) > 0 {
		out = append(out, advice(remark.of(""), "clients use APIs that the next version of Kubernetes removes").seen(e.Usage.RemovedAPIs...).
			fix("update them; the audit log marks their requests with k8s.io/removed-release"))
	}
	return out
}
