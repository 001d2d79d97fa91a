package diagnose

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/certificates"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// summarize returns findings that each sum up many objects in one line, and the failures that are too new to count.
// Status lists them. Doctor traces those objects one by one, and shows a summary only if that has found nothing as grave.
func summarize(e *Evidence) (out []*finding, settling []string) {
	if e.Status == nil {
		return nil, nil
	}
	out = append(runListed(e, []func(*Evidence) []*finding{unreadFacts}), endingCertificates(e)...)
	if e.hasObjects() {
		apis, settlingAPIs := unavailableAPIs(e)
		workloads, settlingWorkloads := failingWorkloads(e)
		out = slices.Concat(out, unreadySystem(e), apis, idleProvisioner(e), workloads)
		settling = append(settlingAPIs, settlingWorkloads...)
	}
	for _, f := range out {
		f.listed = true
	}
	return out, settling
}

// addSummaries adds to d the summaries that are graver than its verdict, and corrects that.
func addSummaries(e *Evidence, d *status.Diagnosis) {
	summaries, _ := summarize(e)
	var failures []status.Finding
	for _, f := range summaries {
		switch {
		case d.Health == status.Down, d.Health == status.Degraded, f.advisory:
		case !f.Warning:
			failures = merge(failures, f, nil)
		case d.Health == status.Healthy:
			d.Findings = merge(d.Findings, f, nil)
		}
	}
	switch {
	case len(failures) > 0:
		d.Health, d.Findings = status.Degraded, append(failures, d.Findings...)
	case d.Health == status.Healthy && slices.ContainsFunc(summaries, func(f *finding) bool { return !f.advisory }):
		d.Health = status.Uncertain
	}
}

// unreadFacts reports the machines that answer, but have not given their facts.
func unreadFacts(e *Evidence) (out []*finding) {
	for _, n := range e.Survey.Nodes {
		if n.Error != nil && !e.isUnreached(n.Name) {
			out = append(out, n.Error.finding(hardware.of(n.Name)).fix("%s", cmp.Or(n.Error.Remedy, checkLogin)))
		}
	}
	return out
}

// endingCertificates reports each problem of certificates once for all machines that have it.
func endingCertificates(e *Evidence) (out []*finding) {
	var problems certificates.Problems
	for _, n := range e.Survey.Nodes {
		report := n.Facts.CertificateReport
		if n.Role != config.ControlPlane {
			report.Keyring = nil
		}
		problems.Add(n.Name, certificates.Judge(report, n.Facts.Time, e.Remedies))
	}
	for _, p := range problems.List() {
		out = append(out, adopt(p, symptom.of("")))
	}
	return out
}

// unreadySystem reports the cluster's own pods. An apply does not wait for those of MetalLB, and Services may answer
// without them until a machine fails.
func unreadySystem(e *Evidence) (out []*finding) {
	if err := e.overview().CheckSystemReady(e.awayNodes(), e.clusterNow()); err != nil {
		f := failure(symptom.of(""), "%s", err).fix("`kubectl -n kube-system describe pod`")
		if c := e.Survey.Version; c.To != "" && !c.Unfinished() {
			f.fix("if a change of version has skipped its node, `slipway apply` brings the image. Otherwise: %s", f.Remedy)
		}
		out = append(out, f)
	}
	for _, why := range e.Survey.MetalLB {
		out = append(out, failure(symptom.of(""), "LoadBalancer addresses: %s", why).
			fix("`kubectl -n %s describe pod`", components.MetalLBNamespace))
	}
	return out
}

const (
	// aggregatorDelay is how long the API servers may take to notice that an APIService works again.
	aggregatorDelay = time.Minute

	askDoctor = "if that lasts, `slipway doctor` names the cause"
)

// idleProvisioner warns if no volume provisioner works. That can happen while all pods are Ready.
func idleProvisioner(e *Evidence) []*finding {
	provisions := func(d appsv1.Deployment) bool {
		return d.Namespace == components.VolumesNamespace && ptr.Deref(d.Spec.Replicas, 1) > 0
	}
	if !e.Survey.Declared.Volumes || slices.ContainsFunc(e.Deployments.Items, provisions) {
		return nil
	}
	return []*finding{warning(symptom.of(""), "no volume provisioner is at work").
		seen("its Deployment in " + components.VolumesNamespace + " is missing, or is scaled to zero").fix(askDoctor)}
}

// failingWorkloads warns of workloads that are not ready. They do not degrade the cluster, because any tenant
// could then change the exit code of status. Those that have only just begun to fail are settling.
func failingWorkloads(e *Evidence) (out []*finding, settling []string) {
	lasting, recent := e.overview().FailingWorkloads(e.clusterNow(), check.GracePeriod, e.awayNodes())
	if lasting != "" {
		out = append(out, warning(symptom.of(""), "some workloads are not ready").seen(sanitize.Line(lasting)).fix(askDoctor))
	}
	if recent != "" {
		settling = append(settling, sanitize.Line("some workloads are not ready yet: "+recent))
	}
	return out, settling
}

// unavailableAPIs reports the aggregated APIs that are unavailable. One of them is enough to block the deletion of every
// namespace. If the API's Service exists, the problem is only a warning while a machine is away, or while the API's
// server may just have started. An API that has only just become unavailable is settling.
func unavailableAPIs(e *Evidence) (out []*finding, settling []string) {
	for _, a := range e.Survey.APIs {
		c := a.Unavailable()
		if c == nil {
			continue
		}
		if e.age(c.LastTransitionTime.Time) < check.GracePeriod {
			settling = append(settling, sanitize.Line("APIService "+a.Metadata.Name+" is not available yet"))
			continue
		}
		justStarted := slices.ContainsFunc(e.Pods.Items, func(p corev1.Pod) bool {
			return p.Namespace == a.Spec.Service.Namespace && kube.WhyNotReady(&p) == "" &&
				p.Spec.RestartPolicy == corev1.RestartPolicyAlways && e.age(kube.ReadinessChanged(&p)).Abs() < aggregatorDelay
		})
		f := failure(symptom.of(""), "APIService %s is unavailable, so namespaces cannot be deleted", sanitize.Line(a.Metadata.Name))
		f.Warning = c.Reason != "ServiceNotFound" && (justStarted || len(e.Survey.Away) > 0)
		out = append(out, f.seen(sanitize.Line(c.Message)).fix(askDoctor))
	}
	return out, settling
}
