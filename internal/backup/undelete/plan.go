package undelete

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/plan"
)

// Plan is the ordered list of objects that an undelete recreates, overwrites or leaves alone.
type Plan struct {
	steps      []*step // in the order of their waves
	byKey      map[key]*step
	past, live *Set
	secrets    *Redactor
	options    Options
	namespace  string // "" for all
}

// step is the planned action for one object.
type step struct {
	plan.Recovery
	was   *Object // in the archive
	want  *Object // nil if was may be a summary
	is    *Object // in the cluster; nil while it is missing
	wave  int
	needs []*step // it is held back if one of them fails
	claim *step   // for which a volume is reserved
}

func (s *step) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// Options controls which objects an undelete may write.
type Options struct {
	Overwrite bool // objects that differ get their old content back

	// Reserved reports whether Slipway uses an object's name. Such objects are never written, and neither are those
	// that Slipway has applied. It may be nil.
	Reserved func(*unstructured.Unstructured) bool
}

// NewPlan compares the selected objects in past (the archive) with live (the cluster), and returns the steps that bring
// them back, together with their dependents and prerequisites. It changes nothing. It fails if sel names something that
// past lacks. Claims that are younger than past come back, too, if their volumes are kept.
func NewPlan(past, live *Set, sel Selection, options Options) (*Plan, error) {
	past, sel = sel.withDeletedVolumes(past, live)
	chosen, err := sel.Filter(past)
	if err != nil {
		return nil, err
	}
	p := &Plan{byKey: map[key]*step{}, past: past, live: live, secrets: NewRedactor(), options: options, namespace: sel.Namespace}
	for _, o := range sel.withDependents(past, chosen) {
		switch own := p.slipwaysOwn(o); {
		case own && len(sel.Names) > 0 && sel.has(o) && o.kind() != namespaceKind:
			refused := plan.Recovery{ID: o.ID(), Action: plan.Keep, Refused: "it belongs to Slipway: `slipway apply` repairs it"}
			p.steps = append(p.steps, &step{Recovery: refused, was: o})
		case !own && !excluded(past, o):
			p.add(o, options.Overwrite)
		}
	}
	for i := 0; i < len(p.steps); i++ { // it grows
		p.addNeeds(p.steps[i])
	}
	p.noteDependentsLeftOut(sel)
	slices.SortStableFunc(p.steps, func(a, b *step) int { return cmp.Or(a.wave-b.wave, cmp.Compare(a.ID, b.ID)) })
	for _, s := range p.steps {
		s.holdBack()
	}
	return p, nil
}

// noteDependentsLeftOut tells in which namespaces the missing dependents of a cluster-scoped object stay deleted.
func (p *Plan) noteDependentsLeftOut(sel Selection) {
	namespaces := map[*step][]string{}
	for _, o := range p.past.all {
		for _, ref := range o.GetOwnerReferences() {
			owner := ownerIn(p.past, o, ref)
			if owner == nil || !sel.reachesInto(owner, o) || p.byKey[owner.key()] == nil {
				continue
			}
			isMissing := p.byKey[o.key()] == nil && p.live.byKey[o.key()] == nil
			if s := p.byKey[owner.key()]; isMissing && !excluded(p.past, o) && !p.slipwaysOwn(o) {
				namespaces[s] = append(namespaces[s], o.GetNamespace())
			}
		}
	}
	for s, names := range namespaces {
		slices.Sort(names)
		s.note("OBJECTS THAT NAME IT AS THEIR OWNER STAY DELETED in these namespaces: %s. To get them, name it with -n NAMESPACE",
			strings.Join(slices.Compact(names), ", "))
	}
}

// slipwaysOwn reports whether o belongs to Slipway, in the archive or in the cluster. An old copy of such an object
// would contradict the machines and the record of applies.
func (p *Plan) slipwaysOwn(o *Object) bool {
	isReserved := p.options.Reserved != nil && p.options.Reserved(o.Unstructured)
	return isReserved || isAppliedBySlipway(o) || isAppliedBySlipway(p.live.byKey[o.key()])
}

// add adds a step for o. It returns nil if o needs no action and no note.
func (p *Plan) add(o *Object, overwrite bool) *step {
	s := &step{Recovery: plan.Recovery{ID: o.ID()}, was: o, is: p.live.byKey[o.key()], wave: wave(o)}
	if s.is != nil || !p.past.mayBeSummary(o) {
		s.want = declared(o)
	}
	if o.kind() == "Service" {
		p.assignAddresses(s)
	}
	switch {
	case p.live.unread[o.kind()] != "":
		s.Action, s.Refused = plan.Create, "it is not known whether the cluster has it: "+p.live.unread[o.kind()]
	case s.is == nil && o.kind() == volumeKind && !retained(o):
		return nil // its data has gone with it
	case s.is == nil || isBlankAccount(s.is) && !isBlankAccount(o) && s.is.GetUID() != o.GetUID():
		s.Action = plan.Create
		p.prepare(s)
	case s.is.GetDeletionTimestamp() != nil:
		s.Action, s.Refused = plan.Create, "it is still being deleted: wait until it is gone; `slipway doctor` says what holds it"
	case s.is.GetAnnotations()[unfinished] == string(o.GetUID()):
		s.Action = plan.Finish
	case o.kind() == namespaceKind && len(p.newRoleBindings(s)) > 0:
		s.Action = plan.Keep
		s.note("CHECK WHOSE IT IS: it was created anew, and these bindings will give access to all that comes back: %s",
			strings.Join(p.newRoleBindings(s), ", "))
	case same(s.want, declared(s.is)), isToken(o):
		return nil
	case o.kind() == claimKind || o.kind() == volumeKind:
		s.Action, s.Refused = plan.Keep, p.replacedClaim(s)
		s.note("claims and volumes are never overwritten")
	case overwrite:
		s.Action, s.Before, s.After = plan.Overwrite, p.secrets.YAML(declared(s.is)), p.secrets.YAML(s.want)
		s.Refused = deletesClaims(s)
	default:
		s.Action = plan.Keep
	}
	p.steps, p.byKey[o.key()] = append(p.steps, s), s
	return s
}

// prepare adds notes on how a recreated object will differ.
func (p *Plan) prepare(s *step) {
	switch kind := s.was.kind(); {
	case kind == volumeKind:
		p.checkVolume(s)
	case s.was.isInvented():
		s.note("the backup does not have it, so it comes back without its labels and annotations")
	case kind == "Job.batch":
		s.note("it had not finished at the time of the backup, and runs again")
	case isToken(s.was):
		s.note("its token is issued again. If its ServiceAccount was not deleted, THE OLD TOKEN MAY WORK AGAIN")
	}
}

// addNeeds adds the missing objects without which s cannot be created, or would do harm.
func (p *Plan) addNeeds(s *step) {
	if s.Action != plan.Create && s.Action != plan.Overwrite {
		return
	}
	for _, k := range append(containers(s.was), claimsOf(p.past, s.was)...) {
		p.need(s, k)
	}
	if slices.Contains([]string{claimKind, statefulKind, "Secret"}, s.was.kind()) { // an operator would replace it by an empty one
		for _, ref := range s.was.GetOwnerReferences() {
			if owner := p.ownerStep(s, ref); owner != nil && owner.Action == plan.Create && owner.wave > s.wave {
				owner.needs = append(owner.needs, s)
			}
		}
	}
	if s.holdBack(); s.was.kind() == claimKind && s.Refused == "" {
		p.bind(s)
	}
}

func (p *Plan) need(s *step, k key) {
	needed, was, is := p.byKey[k], p.past.byKey[k], p.live.byKey[k]
	canRestore := was != nil && !excluded(p.past, was) && !p.slipwaysOwn(was)
	isLacking := is == nil || is.GetDeletionTimestamp() != nil || is.GetAnnotations()[unfinished] != ""
	if needed == nil && canRestore && (isLacking || k.kind == claimKind) {
		needed = p.add(was, false)
	}
	if needed != nil && (needed.Action == plan.Create || needed.Refused != "") {
		s.needs = append(s.needs, needed)
	}
}

// ownerStep returns the step for the owner that ref names, or nil.
func (p *Plan) ownerStep(s *step, ref metav1.OwnerReference) *step {
	if owner := ownerIn(p.past, s.was, ref); owner != nil {
		return p.byKey[owner.key()]
	}
	return nil
}

// newRoleBindings returns the new or changed RoleBindings in a namespace that was recreated after the backup.
func (p *Plan) newRoleBindings(namespace *step) (names []string) {
	for _, b := range p.live.byKind["RoleBinding.rbac.authorization.k8s.io"] {
		was := p.past.byKey[b.key()]
		if b.GetNamespace() == namespace.is.GetName() && namespace.is.GetUID() != namespace.was.GetUID() &&
			(was == nil || !same(declared(was), declared(b))) {
			names = append(names, b.GetName())
		}
	}
	return names
}

func (s *step) holdBack() {
	for _, n := range s.needs {
		if n.Refused != "" && s.Refused == "" {
			s.Refused = "it needs " + n.ID
		}
	}
}

// Steps returns the plan's steps in order, for display. After [Plan.Apply], they include the errors of failed
// steps.
func (p *Plan) Steps() []plan.Recovery {
	out := []plan.Recovery{}
	for _, s := range p.steps {
		out = append(out, s.Recovery)
	}
	return out
}

// wave returns o's position in the order of creation. Prerequisites come first. Webhooks and quotas, which could reject
// other objects, come last.
func wave(o *Object) int {
	waves := [][]string{
		{definitionKind, namespaceKind, classKind, "PriorityClass.scheduling.k8s.io", "RuntimeClass.node.k8s.io", "IngressClass.networking.k8s.io"},
		{"ServiceAccount", "LimitRange", "NetworkPolicy.networking.k8s.io", "rbac.authorization.k8s.io", volumeKind},
		{"ConfigMap", "Secret", claimKind, "Service"},
		{"Pod", "apps", "batch"},
		nil, // all others. Operators find what belongs to their objects, and make no new passwords
		{"ResourceQuota", "admissionregistration.k8s.io", "apiregistration.k8s.io"},
	}
	if i := slices.IndexFunc(waves, func(w []string) bool { return slices.Contains(w, o.kind()) || slices.Contains(w, o.of.Resource.Group) }); i >= 0 {
		return i
	}
	return len(waves) - 2
}

// excluded reports whether o is never recreated, because the cluster generates it or because it must stay deleted.
func excluded(s *Set, o *Object) bool {
	if isGenerated(o.kind(), o) {
		return true
	}
	switch o.kind() {
	case "Pod":
		return slices.Contains([]string{"Succeeded", "Failed"}, o.text("status", "phase"))
	case "Job.batch": // one that has finished would run again
		return slices.ContainsFunc(o.tables("status", "conditions"), func(c map[string]any) bool {
			return c["status"] == "True" && c["type"] != "Suspended"
		})
	case "Endpoints":
		service := s.byKey[key{"Service", o.GetNamespace(), o.GetName()}]
		return service == nil || len(service.table("spec", "selector")) > 0 || o.GetName() == "kubernetes"
	case "APIService.apiregistration.k8s.io":
		return o.get("spec", "service") == nil
	case "Secret":
		return o.text("type") == string(corev1.SecretTypeBootstrapToken)
	}
	return false
}

// isGenerated is the part of [excluded] that the metadata tells.
func isGenerated(kind string, o metav1.Object) bool {
	if o.GetDeletionTimestamp() != nil {
		return true
	}
	controller := metav1.GetControllerOf(o)
	switch kind {
	case "Node", "CSINode.storage.k8s.io", "VolumeAttachment.storage.k8s.io", "CSIStorageCapacity.storage.k8s.io", "ResourceSlice.resource.k8s.io",
		"Lease.coordination.k8s.io", "ControllerRevision.apps", "CertificateSigningRequest.certificates.k8s.io", "IPAddress.networking.k8s.io":
		return true
	case "ReplicaSet.apps", "ResourceClaim.resource.k8s.io", "Pod", "Job.batch":
		return controller != nil
	case "EndpointSlice.discovery.k8s.io":
		return strings.HasSuffix(o.GetLabels()[discoveryv1.LabelManagedBy], "-controller.k8s.io") ||
			o.GetName() == "kubernetes"
	case "ConfigMap":
		return o.GetName() == "kube-root-ca.crt"
	case "Endpoints", "APIService.apiregistration.k8s.io", "Secret":
		return false
	}
	return controller != nil && controller.Kind == "Pod"
}

// declared returns a copy of o without the fields that the cluster assigns.
func declared(o *Object) *Object {
	o = o.copy()
	notes := o.table("metadata", "annotations")
	drop(o.Object, "status")
	drop(o.table("metadata"), "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields",
		"ownerReferences", "finalizers")
	drop(notes, unfinished, layout.KeptAnnotation, "deployment.kubernetes.io/revision",
		appsv1.DeprecatedTemplateGeneration, "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller")
	switch o.kind() {
	case volumeKind:
		drop(o.table("spec", "claimRef"), "uid", "resourceVersion") // with the old UID it counts as released, and may be wiped
	case "Pod":
		drop(o.table("spec"), "ephemeralContainers", "priority", "preemptionPolicy")
	case "Job.batch":
		if o.get("spec", "manualSelector") != true {
			drop(o.table("spec"), "selector")
			drop(o.table("metadata", "labels"), "controller-uid", batchv1.ControllerUidLabel)
			drop(o.table("spec", "template", "metadata", "labels"), "controller-uid", batchv1.ControllerUidLabel)
		}
	case "Secret":
		if isToken(o) {
			drop(o.Object, "data")
			drop(notes, corev1.ServiceAccountUIDKey)
		}
	}
	if len(notes) == 0 {
		drop(o.table("metadata"), "annotations")
	}
	return o
}

func isToken(o *Object) bool {
	return o.kind() == "Secret" && o.text("type") == string(corev1.SecretTypeServiceAccountToken)
}

// isBlankAccount reports whether o is a namespace's unmodified default ServiceAccount.
func isBlankAccount(o *Object) bool {
	if o.kind() != "ServiceAccount" || o.GetName() != "default" {
		return false
	}
	d := declared(o)
	return len(d.Object) == 3 && len(d.table("metadata")) == 2 // apiVersion, kind, and a name and namespace
}

func same(a, b *Object) bool { return equality.Semantic.DeepEqual(a.Object, b.Object) }
