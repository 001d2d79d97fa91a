// Package keeper decides when the provisioner of local volumes erases a volume whose claim was deleted: after the
// configured time, or earlier if its disk is nearly full. It runs in the provisioner's process.
//
// A deleted volume is a PersistentVolume with the phase Released and the policy Delete. The keeper marks it with an
// annotation when it is due, and only then does [MayErase] let the provisioner go on. The mark is written with the
// volume's resourceVersion, so either the mark or a new binding succeeds, and never both.
package keeper

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"
)

// Config is the keeper's file in the provisioner's ConfigMap.
type Config struct {
	Keep     metav1.Duration     `json:"keep"`
	Eviction Eviction            `json:"eviction"`
	Nodes    map[string]Eviction `json:"nodes"` // those whose thresholds differ
}

type keeper struct {
	Config
	client kubernetes.Interface
	self   metav1.ObjectMeta // of the provisioner's pod
	helper *corev1.Pod       // the provisioner's template

	seen   map[types.UID]sighting
	paused map[place]time.Time // no watcher starts there before that time
}

// sighting says since when a volume has had a record.
type sighting struct {
	record record
	at     time.Time
}

// view is the cluster as the keeper's caches have it.
type view struct {
	volumes []*corev1.PersistentVolume
	nodes   map[string]*corev1.Node
	pods    map[string]*corev1.Pod // of the provisioner's namespace
	now     time.Time              // only its monotonic reading is used
}

// deleted is a volume that the keeper keeps.
type deleted struct {
	*corev1.PersistentVolume
	age time.Duration
}

// sync does what is due. It goes on after an error, and the next call tries again.
func (k *keeper) sync(ctx context.Context, is view) error {
	var errs []error
	var kept []deleted
	seen, isShared := map[types.UID]sighting{}, sharedFolders(is.volumes)
	for _, v := range is.volumes {
		switch {
		case !isOwn(v) || v.DeletionTimestamp != nil:
			continue
		case !isReleased(v) || isShared(v):
			errs = append(errs, k.forget(ctx, v))
			continue
		}
		r, holds := recordOf(v, v.ResourceVersion)
		if !holds {
			errs = append(errs, k.begin(ctx, v))
			continue
		}
		last, wasSeen := k.seen[v.UID]
		if seen[v.UID] = last; last.record != r {
			seen[v.UID] = sighting{r, is.now}
		}
		unrecorded := is.now.Sub(seen[v.UID].at)
		d := deleted{v, r.For.Duration + unrecorded}
		switch node := is.nodes[nodeOf(v)]; {
		case !isMarked(v) && d.age >= k.Keep.Duration && (node == nil || has(node, corev1.NodeReady)):
			errs = append(errs, k.erase(ctx, d, corev1.EventTypeNormal, "Expired", "it was kept for "+k.Keep.Duration.String()))
		case unrecorded >= recordInterval, isMarked(v) && !wasSeen: // the new revision shows whether a restore has brought the mark
			_, err := k.write(ctx, d, v.Annotations[eraseAnnotation])
			errs = append(errs, err)
		}
		if !isMarked(v) || unrecorded < eraseTime {
			kept = append(kept, d)
		}
	}
	k.seen = seen
	slices.SortFunc(kept, oldestFirst)
	return errors.Join(append(errs, k.watchDisks(ctx, kept, is))...)
}

const (
	// recordInterval is the most of the count that a restart of the provisioner loses. A volume is then kept longer.
	recordInterval = time.Hour
	// eraseTime is how long younger volumes wait for one that is being erased. It may never go.
	eraseTime = 3 * time.Minute
)

// oldestFirst goes by the count. Dates decide within a minute, since all counts begin together after a restore.
func oldestFirst(a, b deleted) int {
	released := func(d deleted) time.Time { return cmp.Or(d.Status.LastPhaseTransitionTime, &d.CreationTimestamp).Time }
	return cmp.Or(cmp.Compare(b.age/time.Minute, a.age/time.Minute), released(a).Compare(released(b)), cmp.Compare(a.Name, b.Name))
}

func has(n *corev1.Node, condition corev1.NodeConditionType) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == condition && c.Status == corev1.ConditionTrue
	})
}

// begin starts the count for v. A mark stays only if an administrator has set it before the first record.
func (k *keeper) begin(ctx context.Context, v *corev1.PersistentVolume) error {
	mark := v.Annotations[eraseAnnotation]
	if v.Annotations[keptAnnotation] != "" {
		mark = ""
	}
	_, err := k.write(ctx, deleted{v, 0}, mark)
	return err
}

// erase marks d, and says why in an Event.
func (k *keeper) erase(ctx context.Context, d deleted, eventType, reason, why string) error {
	v, err := k.write(ctx, d, why)
	if err != nil {
		return err
	}
	if _, holds := recordOf(v, v.ResourceVersion); !holds { // etcd was restored, and the count begins again
		return nil
	}
	claim := v.Spec.ClaimRef
	return k.event(ctx, v, eventType, reason, fmt.Sprintf("The data of the deleted claim %s/%s is erased: %s", claim.Namespace, claim.Name, why))
}

// write records the age of d, and its mark; "" for none. It fails if d has changed.
func (k *keeper) write(ctx context.Context, d deleted, mark string) (*corev1.PersistentVolume, error) {
	text, err := json.Marshal(record{d.Spec.ClaimRef.UID, metav1.Duration{Duration: d.age.Truncate(time.Second)}, revision(d.ResourceVersion)})
	if err != nil {
		return nil, err
	}
	v := d.DeepCopy()
	v.Annotations[keptAnnotation], v.Annotations[eraseAnnotation] = string(text), mark
	if mark == "" {
		delete(v.Annotations, eraseAnnotation)
	}
	return k.client.CoreV1().PersistentVolumes().Update(ctx, v, metav1.UpdateOptions{})
}

// forget removes the annotations from a volume that is retained or in use again. The mark keeps claims away, so it
// stays until no helper can erase the volume any more.
func (k *keeper) forget(ctx context.Context, v *corev1.PersistentVolume) error {
	if !isMarked(v) && v.Annotations[keptAnnotation] == "" {
		return nil
	}
	if isMarked(v) {
		// That is upstream's name. The cache may lack the pod yet.
		err := k.client.CoreV1().Pods(k.self.Namespace).Delete(ctx, k.helper.Name+"-delete-"+v.Name, metav1.DeleteOptions{})
		if !apierrors.IsNotFound(err) {
			return err
		}
	}
	v = v.DeepCopy()
	delete(v.Annotations, keptAnnotation)
	delete(v.Annotations, eraseAnnotation)
	_, err := k.client.CoreV1().PersistentVolumes().Update(ctx, v, metav1.UpdateOptions{})
	return err
}

// putBack creates a deleted volume again whose object somebody has removed. Its data would otherwise stay on the disk
// for good, where no undelete finds it.
func (k *keeper) putBack(ctx context.Context, gone *corev1.PersistentVolume, nodeExists bool) error {
	if !isReleased(gone) || isMarked(gone) || !nodeExists || k.Keep.Duration == 0 {
		return nil
	}
	v := &corev1.PersistentVolume{Spec: gone.Spec}
	v.Name, v.Labels, v.Annotations = gone.Name, gone.Labels, maps.Clone(gone.Annotations)
	v, err := k.client.CoreV1().PersistentVolumes().Create(ctx, v, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the data of %s stays in %s on %s: %w", gone.Name, folderOf(gone), nodeOf(gone), err)
	}
	return k.event(ctx, v, corev1.EventTypeNormal, "Kept",
		"The volume is back, because its data is still kept. To erase that now, give the volume the annotation "+eraseAnnotation+"=now")
}

func (k *keeper) event(ctx context.Context, v *corev1.PersistentVolume, eventType, reason, message string) error {
	klog.InfoS(message, "volume", v.Name)
	now := metav1.Now()
	_, err := k.client.CoreV1().Events(metav1.NamespaceDefault).Create(ctx, &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Name: fmt.Sprintf("%s.%x", v.Name, now.UnixNano())},
		InvolvedObject: corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolume", Name: v.Name, UID: v.UID},
		Type:           eventType, Reason: reason, Message: message,
		Source: corev1.EventSource{Component: provisioner}, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}, metav1.CreateOptions{})
	return err
}
