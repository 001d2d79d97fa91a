package manifests

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/slipway/slipway/internal/client/kube"
)

func isJob(o *unstructured.Unstructured) bool {
	return o.GroupVersionKind().GroupKind() == schema.GroupKind{Group: "batch", Kind: "Job"}
}

// passing reports whether o is a Job that Kubernetes deletes once it has ended. The inventory keeps which of them were applied, or else each apply
// would run them again.
func passing(o *unstructured.Unstructured) bool {
	_, passes, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "ttlSecondsAfterFinished")
	return passes && isJob(o)
}

// digest stands for all that the manifests say of o.
func digest(o *unstructured.Unstructured) string {
	sum := sha256.Sum256(fmt.Append(nil, o.Object)) // in the order of the keys
	return hex.EncodeToString(sum[:16])
}

// has reports whether o is such a Job, and was applied as it is declared.
func (m *Manifests) has(o *unstructured.Unstructured) bool { return passing(o) && m.ran[digest(o)] }

// noteJobs notes which Jobs the API has taken.
func (m *Manifests) noteJobs() {
	m.ran = map[string]bool{}
	failed := m.failed()
	for _, o := range m.objects {
		if passing(o.Unstructured) && !slices.Contains(failed, o.Unstructured) {
			m.ran[digest(o.Unstructured)] = true
		}
	}
}

// unchangeable reports whether err says that o is a Job whose pods would change, which Kubernetes refuses.
func unchangeable(o *unstructured.Unstructured, err error) bool {
	return isJob(o) && apierrors.IsInvalid(err) && strings.Contains(err.Error(), "field is immutable")
}

// replacedJob is the warning about a Job for which unchangeable holds.
const replacedJob = "is deleted and made again, since the pods of a Job cannot be changed"

// ReplacedJobs returns the IDs of the Jobs that are deleted and created again.
func (m *Manifests) ReplacedJobs() []string { return m.replaced }

// makeWay deletes the Job that the API holds in o's place, so that the next attempt creates o. The error says why o is not there yet.
func (w *ownership) makeWay(ctx context.Context, client *kube.Client, o *unstructured.Unstructured, refused error) error {
	live, err := client.Get(ctx, o)
	if err != nil {
		return err
	}
	if w.trusts(live) && len(kube.CoAppliers(live)) > 0 {
		return refused
	}
	if err := client.DeleteIfUnchanged(ctx, live); err != nil {
		return err
	}
	return fmt.Errorf("%s is being deleted, to be made again", kube.ID(o))
}
