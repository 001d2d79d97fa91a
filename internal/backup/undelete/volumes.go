package undelete

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/plan"
)

func retained(volume *Object) bool {
	return volume.text("spec", "persistentVolumeReclaimPolicy") == string(corev1.PersistentVolumeReclaimRetain)
}

// claimsOf returns the claims that a workload mounts. A StatefulSet would replace a missing claim with an empty one.
func claimsOf(past *Set, o *Object) (out []key) {
	volumes := slices.Concat(
		o.tables("spec", "volumes"),
		o.tables("spec", "template", "spec", "volumes"),
		o.tables("spec", "jobTemplate", "spec", "template", "spec", "volumes"),
	)
	for _, v := range volumes {
		if name, _, _ := unstructured.NestedString(v, "persistentVolumeClaim", "claimName"); name != "" {
			out = append(out, key{claimKind, o.GetNamespace(), name})
		}
	}
	if o.kind() != statefulKind {
		return out
	}
	for _, template := range o.tables("spec", "volumeClaimTemplates") {
		name, _, _ := unstructured.NestedString(template, "metadata", "name")
		for _, c := range past.byKind[claimKind] {
			ordinal, ok := strings.CutPrefix(c.GetName(), name+"-"+o.GetName()+"-")
			if _, err := strconv.Atoi(ordinal); ok && err == nil && c.GetNamespace() == o.GetNamespace() {
				out = append(out, c.key())
			}
		}
	}
	return out
}

// bind finds the volume for a missing claim. It refuses the claim in case of doubt, because an empty volume would hide
// the loss.
func (p *Plan) bind(claim *step) {
	name := claim.was.text("spec", "volumeName")
	k := key{volumeKind, "", name}
	was, is := p.past.byKey[k], p.live.byKey[k]
	// A tenant can name any volume in a claim. Only the volume can confirm that it was the claim's.
	isUnconfirmed := cmp.Or(was, is) != nil && !isReservedFor(cmp.Or(was, is), claim.was)
	if isUnconfirmed {
		is = nil
	}
	if later := p.releasedBy(claim.was); is == nil { // it may have got another volume after the backup
		is = later
	} else if later != nil && later != is {
		claim.note("NEWER DATA MAY BE ON THE VOLUME %s, which a claim of this name has used, too", later.GetName())
	}
	switch {
	case p.live.unread[volumeKind]+p.past.unread[volumeKind] != "":
		claim.Refused = "the volumes could not be read"
	case is != nil:
		p.rebind(claim, is)
	case name == "" || isUnconfirmed: // it was pending
	case was != nil && retained(was) && !excluded(p.past, was):
		p.need(claim, k)
	default:
		claim.Empty = true
		claim.note("ITS DATA IS GONE: the volume %s was deleted. The claim gets an empty one", name)
		drop(claim.want.table("spec"), "volumeName")
		drop(claim.want.table("metadata", "annotations"), "volume.kubernetes.io/selected-node")
	}
}

// releasedBy returns the newest volume that a claim of this name has used, or nil.
func (p *Plan) releasedBy(claim *Object) (newest *Object) {
	for _, v := range p.live.byKind[volumeKind] {
		made := v.GetCreationTimestamp().Time
		if holder(v) == claim.key() && !made.Before(cmp.Or(newest, claim).GetCreationTimestamp().Time) {
			newest = v
		}
	}
	return newest
}

func holder(volume *Object) key {
	return key{claimKind, volume.text("spec", "claimRef", "namespace"), volume.text("spec", "claimRef", "name")}
}

// holderUID is "" if volume has no claim, or waits for any claim of a name.
func holderUID(volume *Object) string { return volume.text("spec", "claimRef", "uid") }

// isReservedFor reports whether volume is bound to claim, or waits for a claim of its name.
func isReservedFor(volume, claim *Object) bool {
	uid := holderUID(volume)
	return holder(volume) == claim.key() && (uid == "" || uid == string(claim.GetUID()))
}

func (p *Plan) rebind(claim *step, volume *Object) {
	name, by := volume.GetName(), holder(volume)
	switch {
	case by.name != "" && by != claim.was.key():
		claim.Refused = fmt.Sprintf("its volume %s now belongs to the claim %s/%s", name, by.namespace, by.name)
		return
	case retained(volume) && isBeingErased(volume):
		claim.Refused = fmt.Sprintf("the provisioner has not stopped erasing its volume yet: run this again. If volumes are turned off, "+
			"run first: `kubectl annotate pv %s %s-`", name, layout.EraseAnnotation)
		return
	case volume.GetDeletionTimestamp() != nil || !p.keepsData(volume):
		claim.Refused = fmt.Sprintf("its volume is being deleted. To keep what is left: `kubectl patch pv %s -p '%s'`",
			name, `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
		return
	}
	claim.want.table("spec")["volumeName"] = name
	claim.note("it is bound to its volume %s again, with the data that is there", name)
	if node := foundOn(volume); node != "" {
		claim.note("CHECK THAT IT WAS ON %s: a restore found the volume there, and knows only the name of its directory, not its size", node)
	}
	if node := volume.GetAnnotations()["local.path.provisioner/selected-node"]; node != "" && p.live.byKey[key{"Node", "", node}] == nil {
		claim.note("ITS PODS WAIT for the node %s, which is not in the cluster", node)
	}
	s := p.byKey[volume.key()]
	if s == nil {
		s = new(step)
		p.steps, p.byKey[volume.key()] = append(p.steps, s), s
	}
	*s = step{Recovery: plan.Recovery{ID: volume.ID(), Action: plan.Rebind}, was: volume, is: volume, wave: wave(volume), claim: claim}
	claim.needs = append(claim.needs, s)
}

// checkVolume prepares the step for a missing volume with the policy Retain. It refuses if another volume now uses the
// same storage.
func (p *Plan) checkVolume(s *step) {
	s.note("its policy was Retain, so its data is there unless somebody has deleted it by hand")
	if s.was.text("status", "phase") == string(corev1.VolumeReleased) { // or whoever takes the old claim's name would get the data
		s.want.table("spec")["claimRef"] = s.was.get("spec", "claimRef")
	}
	place := func(v *Object) string {
		if handle := v.text("spec", "csi", "volumeHandle"); handle != "" {
			return v.text("spec", "csi", "driver") + handle
		}
		source := v.copy().table("spec")
		drop(source, "claimRef", "capacity", "accessModes", "storageClassName", "persistentVolumeReclaimPolicy",
			"mountOptions")
		return fmt.Sprint(source)
	}
	for _, other := range p.live.byKind[volumeKind] {
		if p.past.byKey[other.key()] == nil && place(other) == place(s.was) {
			s.Refused = "the volume " + other.GetName() + " now has the same storage"
		}
	}
}

// replacedClaim says what to do if a claim was created again beside its old data; "" if it was not.
func (p *Plan) replacedClaim(s *step) string {
	name := s.was.text("spec", "volumeName")
	if old := p.live.byKey[key{volumeKind, "", name}]; old == nil || holder(old) != s.was.key() ||
		s.is.text("spec", "volumeName") == name {
		return ""
	}
	return "it was created anew, and its old data is on the volume " + name + ". To get that back: stop its workload, save what the new claim holds, delete it, and run this again"
}

// deletesClaims says why a StatefulSet must not be overwritten; "" if it may.
func deletesClaims(s *step) string {
	is, _ := s.is.get("spec", "replicas").(int64)
	want, _ := s.want.get("spec", "replicas").(int64)
	if s.want.text("spec", "persistentVolumeClaimRetentionPolicy", "whenScaled") == "Delete" &&
		(want < is || s.is.get("spec", "ordinals", "start") != s.want.get("spec", "ordinals", "start")) {
		return "it would lose replicas, and its policy deletes their volumes. Scale it yourself first"
	}
	return ""
}
