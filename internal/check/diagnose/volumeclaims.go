package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
)

func checkClaims(e *Evidence) []*finding { return followAll(e, e.Claims.Items, claimSteps) }

// claimCase is one PersistentVolumeClaim under examination.
type claimCase struct {
	e *Evidence
	*corev1.PersistentVolumeClaim
	class string
}

func claimSteps(e *Evidence, pvc *corev1.PersistentVolumeClaim) []step {
	c := claimCase{e, pvc, ptr.Deref(pvc.Spec.StorageClassName, "")}
	if pvc.Spec.VolumeName != "" {
		return []step{{"it is bound to a volume", c.bound}, {"it is not being deleted", c.stays}}
	}
	return []step{{"its StorageClass exists", c.hasClass}, {"it does not wait for a pod", c.consumer}, {"it is bound to a volume", c.bound}}
}

func (c claimCase) fails(format string, args ...any) *finding {
	return failure(claim.of(id(c)), "claim %s %s", id(c), fmt.Sprintf(format, args...)).since(c.CreationTimestamp.Time).
		fix("`kubectl -n %s describe pvc %s`", c.Namespace, c.Name)
}

func (c claimCase) hasClass() *finding {
	if find(c.e.Classes.Items, "", c.class) != nil {
		return nil
	}
	var names []string
	for _, class := range c.e.Classes.Items {
		names = append(names, class.Name)
	}
	f := c.fails("asks for the StorageClass %q, which does not exist", c.class)
	if c.class == "" {
		f = c.fails("names no StorageClass, got no default one, and fits no volume")
	}
	return f.seen("the cluster's classes: " + cmp.Or(strings.Join(names, ", "), "none")).fix("create the claim again with one of them, or create the class")
}

func (c claimCase) consumer() *finding {
	mode := ptr.Deref(find(c.e.Classes.Items, "", c.class).VolumeBindingMode, "")
	if mode != storagev1.VolumeBindingWaitForFirstConsumer || c.Annotations["volume.kubernetes.io/selected-node"] != "" || c.e.lastWarning(c) != "" {
		return nil
	}
	f := c.fails("waits until a pod that uses it has a node").seen("its class binds with WaitForFirstConsumer").fix("start a pod that mounts it, without nodeName")
	f.Warning, f.harmless, f.part = true, true, symptom.of("") // this is normal, and never the reason why a pod has no node
	for _, p := range c.users() {
		f.maybeFrom(workloadOf(p))
	}
	return f
}

func (c claimCase) bound() *finding {
	if c.Status.Phase == corev1.ClaimBound {
		return nil
	}
	f := c.fails("is %s: it has no volume", c.Status.Phase).seen(c.e.lastWarning(c), labelled("it asks for the volume", c.Spec.VolumeName)).maybeFrom(controllers.of(""))
	if class := find(c.e.Classes.Items, "", c.class); class != nil {
		f.seen("the provisioner of its class "+c.class+" is "+class.Provisioner).
			maybeFrom(cfg.of(addonOf(class.Provisioner)), readiness.of(c.Annotations["volume.kubernetes.io/selected-node"]))
	}
	return f
}

func (c claimCase) stays() *finding {
	if c.DeletionTimestamp == nil {
		return nil
	}
	f := c.fails("stays Terminating").since(c.DeletionTimestamp.Add(time.Minute)).seen("its finalizers: " + strings.Join(c.Finalizers, ", "))
	for _, p := range c.users() {
		f.seen("pod " + p.Name + " uses it").fix("copy its data now if you need it: the claim goes when its last pod ends")
	}
	return f
}

func (c claimCase) users() []*corev1.Pod {
	return slices.DeleteFunc(c.e.selected(c.Namespace, nil), func(p *corev1.Pod) bool { return !slices.Contains(claimsOf(p), claim.of(id(c))) })
}
