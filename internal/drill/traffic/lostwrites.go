package traffic

import (
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// ofEra are the entries whose last write was acknowledged in this era, or that never had one.
func (a *account) ofEra() (out []entry) {
	for _, e := range a.entries {
		if e.era == a.era.number {
			out = append(out, e)
		}
	}
	return out
}

// outlived checks the writes from before a restore. A missing write is lost if it was acknowledged until era.kept. A
// later one counts as expected loss, and is removed from a.acks.
func (a *account) outlived(there []corev1.ConfigMap, since func(time.Time) float64) (lost []string, loss *Loss) {
	holds := map[string]*corev1.ConfigMap{}
	for i := range there {
		holds[there[i].Name] = &there[i]
	}
	loss = &Loss{Before: a.era.before, After: a.era.after}
	var first time.Time
	for _, e := range a.entries {
		if e.era == a.era.number || e.acked == 0 {
			continue
		}
		number, wrong := held(e, holds[e.name])
		if wrong != "" {
			lost = append(lost, wrong)
			continue
		}
		due := int64(0) // the latest that had to be there
		for n := number + 1; n <= e.acked; n++ {
			key := ack{e.name, n}
			at, acknowledged := a.acks[key]
			switch {
			case !acknowledged:
			case !at.After(a.era.kept):
				due = n
			default:
				delete(a.acks, key)
				if loss.Writes++; first.IsZero() || at.Before(first) {
					first = at
				}
			}
		}
		if due > 0 {
			lost = append(lost, fmt.Sprintf("%s: number %d was acknowledged before what the cluster was brought back from, and it holds %d", e.name, due, number))
		}
	}
	if loss.Writes > 0 {
		loss.First = since(first)
	}
	return lost, loss
}

// held returns the number stored in e's object, or 0 if the object is missing, and describes any inconsistency.
func held(e entry, got *corev1.ConfigMap) (number int64, wrong string) {
	if got == nil {
		return 0, ""
	}
	number, err := strconv.ParseInt(got.Data[numberKey], 10, 64)
	switch {
	case got.UID != e.uid:
		wrong = fmt.Sprintf("%s: uid %s was acknowledged, and it is %s", e.name, e.uid, got.UID)
	case err != nil:
		wrong = fmt.Sprintf("%s: number %d was acknowledged, and it holds %q", e.name, e.acked, got.Data[numberKey])
	case number > e.attempted:
		wrong = fmt.Sprintf("%s: number %d was the last that was sent, and it holds %d", e.name, e.attempted, number)
	}
	return number, wrong
}
