package diagnose

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/check/status"
)

// checkStatus takes in the problems that slipway status has found. Most are symptoms, whose causes other checks know.
func checkStatus(e *Evidence) (out []*finding) {
	if e.Status == nil {
		return nil
	}
	for _, p := range e.Status.Problems {
		// Other checks say more about these.
		if p.About == status.AboutMachine || p.About == status.AboutAPI || p.About == status.AboutPods && len(e.Pods.Items) > 0 {
			continue
		}
		if p.About == status.AboutSubnetLease && len(e.IgnoredLeases) > 0 {
			continue
		}
		f := failure.about(symptom.of(""), "%s", p.What).fix("%s", p.Remedy)
		if what, why, ok := strings.Cut(p.What, ": "); ok && strings.Count(what, " ") > 2 {
			f.what, f.evidence = what, []string{why}
		}
		f.node = p.Node
		place(e, f, p)
		out = append(out, f)
	}
	return out
}

// place says which part a problem is about, and what could cause it.
func place(e *Evidence, f *finding, p status.Problem) {
	onNodes := func(kinds ...kind) {
		for _, name := range append([]string{p.Node}, p.Nodes...) {
			for _, k := range kinds {
				f.maybeFrom(k.of(name))
			}
		}
	}
	switch p.About {
	case status.AboutOperation:
		f.part = operation.of("")
	case status.AboutNode:
		f.part = readiness.of(p.Node)
	case status.AboutMember:
		f.part = etcdVote.of(p.Node)
	case status.AboutQuorum:
		f.part, f.needs = quorum.of(""), ofControlPlanes(e, etcdProcess)
	case status.AboutEndpoint:
		f.part, f.needs = endpoint.of(""), slices.Concat(ofControlPlanes(e, keepalived), ofControlPlanes(e, haproxy), ofControlPlanes(e, firewall))
		f.maybeFrom(api.of(""))
	case status.AboutWrites:
		f.maybeFrom(webhook.of(anyOne)).maybeFrom(ofControlPlanes(e, etcdVote)...)
	case status.AboutAdmission:
		f.maybeFrom(webhook.of(anyOne))
	case status.AboutPaths:
		f.part = paths.of(p.Node)
		onNodes(podNetwork, firewall, cni)
	case status.AboutMTU:
		f.part = paths.of("MTU")
		for _, m := range e.Machines {
			if slices.Contains(p.Nodes, m.Name) {
				f.seen(interfaces(&m))
				if tooNarrow(e, &m) {
					f.maybeFrom(firewall.of(m.Name))
				}
			}
		}
	case status.AboutServices:
		f.maybeFrom(cfg.of("kube-proxy"))
		onNodes(proxy, podNetwork, firewall)
		f.maybeFrom(ofControlPlanes(e, apiServer)...) // the test uses the Service kubernetes
	case status.AboutNames:
		f.maybeFrom(service.of("kube-system/kube-dns"), systemWorkload("coredns"), cfg.of("dns"), networkPolicy.of("dns"), paths.of(anyOne))
		onNodes(proxy, podNetwork, firewall)
	case status.AboutPolicies:
		f.maybeFrom(systemWorkload("flannel"), cfg.of("flannel"))
		onNodes(readiness)
	default:
		f.part = programKind(string(p.About)).of(p.Node)
	}
}
