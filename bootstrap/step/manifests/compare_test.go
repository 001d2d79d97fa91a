package manifests

import (
	"testing"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// TestJobsRunOnce: a Job that Kubernetes deletes once it has ended runs again only if its manifest changes.
func TestJobsRunOnce(t *testing.T) {
	job := object("batch/v1", "Job", "web", "migrate")
	job.Object["spec"] = map[string]any{"ttlSecondsAfterFinished": int64(0), "parallelism": int64(1)}
	m := &Manifests{objects: []usermanifest.Object{{Unstructured: job}, {Unstructured: object("batch/v1", "Job", "web", "stays")}}}
	if m.hasRun(job) || m.inventory(nil).Object["data"].(map[string]any)[jobsKey] != nil {
		t.Error("it ran before it was applied")
	}
	m.noteJobs()
	if !m.hasRun(job) || len(m.ran) != 1 || m.inventory(nil).Object["data"].(map[string]any)[jobsKey] == nil {
		t.Errorf("after it was applied: %v", m.ran)
	}
	job.Object["spec"] = map[string]any{"ttlSecondsAfterFinished": int64(0), "parallelism": int64(2)}
	if m.hasRun(job) || m.inventory(nil).Object["data"].(map[string]any)[jobsKey] != nil {
		t.Errorf("%s was changed, and does not run again", kube.ID(job))
	}
}
