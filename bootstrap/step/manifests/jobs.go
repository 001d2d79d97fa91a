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

// isSelfDeletingJob reports whether o is a Job that Kubernetes deletes when it has ended. The inventory records which
// of these were applied, or every apply would run them again.
func isSelfDeletingJob(o *unstructured.Unstructured) bool {
	_, passes, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "ttlSecondsAfterFinished")
	return passes && isJob(o)
}

// digest returns a hash of o as the manifests declare it.
func digest(o *unstructured.Unstructured) string {
	sum := sha256.Sum256(fmt.Append(nil, o.Object)) // in the order of the keys
	return hex.EncodeToString(sum[:16])
}

// hasRun reports whether o is a self-deleting Job that was already applied as it is declared.
func (m *Manifests) hasRun(o *unstructured.Unstructured) bool {
	return isSelfDeletingJob(o) && m.ran[digest(o)]
}

// noteJobs notes which Jobs the API has taken.
func (m *Manifests) noteJobs() {
	m.ran = map[string]bool{}
	failed := m.failed()
	for _, o := range m.objects {
		if isSelfDeletingJob(o.Unstructured) && !slices.Contains(failed, o.Unstructured) {
			m.ran[digest(o.Unstructured)] = true
		}
	}
}

// isImmutableJobError reports whether err says that o is a Job whose pods would change, which Kubernetes refuses.
func isImmutableJobError(o *unstructured.Unstructured, err error) bool {
	return isJob(o) && apierrors.IsInvalid(err) && strings.Contains(err.Error(), "field is immutable")
}

// replacedJob is the warning about a Job for which [isImmutableJobError] is true.
const replacedJob = "is deleted and made again, since the pods of a Job cannot be changed"

// ReplacedJobs returns the IDs of the Jobs that are deleted and created again.
func (m *Manifests) ReplacedJobs() []string { return m.replaced }

// deleteForReplace deletes the Job that the API holds in o's place, so that the next attempt creates o. The error says
// why o is not there yet.
func (own *ownership) deleteForReplace(
	ctx context.Context, client *kube.Client, o *unstructured.Unstructured, refused error,
) error {
	live, err := client.Get(ctx, o)
	if err != nil {
		return err
	}
	if own.trusts(live) && len(kube.CoAppliers(live)) > 0 {
		return refused
	}
	if err := client.DeleteIfUnchanged(ctx, live); err != nil {
		return err
	}
	return fmt.Errorf("%s is being deleted, to be made again", kube.ID(o))
}
