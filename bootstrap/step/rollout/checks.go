package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

// minCertificateLifetime is how long certificates must still be valid. The rollout of a large cluster may take hours.
const minCertificateLifetime = 24 * time.Hour

// Preflight returns an error if a change of version, a rollback or other drains must not begin. It lets an
// unfinished upgrade continue, because this run may be the repair. down is the result of [FindOutage].
func (r *Rollout) Preflight(ctx context.Context, down error) error {
	if err := CheckEviction(r.Via.Machines); err != nil && !r.IsRollback() {
		return err
	}
	if down == nil {
		if err := r.CheckDrains(ctx); err != nil {
			return err
		}
	}
	switch {
	case r.IsRollback():
		return r.checkRollback(ctx)
	case !r.beginsUpgrade():
		return nil
	case down != nil: // even if it is back by now: this run would restart the control planes before the snapshot
		return exit.Errorf(exit.Failed, "a change of version needs a cluster that serves: %w", down).WithRemedy(r.repairFirst())
	}
	return RunChecks(ctx, r.Via, r.Checks()...)
}

// beginsUpgrade reports whether this run is the first of an upgrade.
func (r *Rollout) beginsUpgrade() bool {
	return r.Change != nil && !r.IsRollback() && r.Change.Begun.IsZero()
}

// repairFirst returns the remedy for a cluster that is not fit for a change of version.
func (r *Rollout) repairFirst() string {
	if r.Change == nil {
		return "repair the cluster before you upgrade: `slipway doctor` says how"
	}
	return r.Via.Remedies().RepairBeforeUpgrade(r.Change.From)
}

// Checks returns the checks that must pass before a change of version begins.
func (r *Rollout) Checks() []Check {
	return []Check{r.CheckMembers, r.checkNodesReady, r.CheckVersionSkew, r.CheckCertificates, r.CheckDiskSpace,
		r.CheckPods, r.checkRemovedAPIs, r.checkStoredVersions}
}

// Check is a check before a change of version. It calls refuse for each obstacle, with the name of the node or object.
// It returns an error only if it could not check.
type Check func(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error

// RunChecks runs the given checks as one stage, and returns one error with all obstacles that they find. It needs an API
// server.
func RunChecks(ctx context.Context, via *reach.Reach, guards ...Check) error {
	return via.RunStage("guards", func(event.Sink) error {
		client := via.API()
		if err := client.CheckServing(ctx); err != nil {
			return fmt.Errorf("a change of version needs a cluster that serves: %w", err)
		}
		var found []error
		refuse := func(name, what, remedy string) {
			found = append(found, exit.Unfit(name, what, remedy))
		}
		for _, guard := range guards {
			if err := guard(ctx, client, refuse); err != nil { // an obstacle may be its cause, and has a remedy
				return cmp.Or(errors.Join(found...), err)
			}
		}
		return errors.Join(found...)
	})
}

// CheckMembers is a [Check] that refuses control planes whose etcd members do not vote. The others must keep the quorum
// while each restarts.
func (r *Rollout) CheckMembers(ctx context.Context, _ *kube.Client, refuse func(name, what, remedy string)) error {
	for _, m := range r.members() {
		if err := m.CheckEtcdHealthy(ctx); err != nil {
			refuse(m.Node.Name, "its etcd member is not well: "+err.Error(), r.repairFirst())
		}
	}
	return nil
}

func (r *Rollout) checkNodesReady(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
	nodes, err := client.Nodes(ctx)
	excused := slices.Concat(reach.SkipDisconnected(r.Via), r.Joining, r.Leaving)
	for _, n := range nodes {
		if why := kube.NotReadyReason(&n); why != "" && !slices.Contains(excused, n.Name) {
			refuse(n.Name, "is not Ready: "+why, r.repairFirst())
		}
	}
	return err
}

// CheckVersionSkew is a [Check] that refuses kubelets which are newer than the target's minor version, or more than three
// minor versions older. See https://kubernetes.io/releases/version-skew-policy/#kubelet
func (r *Rollout) CheckVersionSkew(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
	nodes, err := client.Nodes(ctx)
	if err != nil {
		return err
	}
	kubelets := kube.KubeletVersions(nodes)
	target, err := version.ParseSemantic(r.Change.To)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(kubelets)) {
		v, err := version.ParseSemantic(kubelets[name])
		switch {
		case err != nil:
			refuse(name, "the version of its kubelet cannot be read: "+err.Error(), "look at the machine")
		case v.Minor() > target.Minor():
			refuse(name, fmt.Sprintf("its kubelet is of %s, newer than the API servers would be", kubelets[name]),
				"no kubelet may be newer than an API server: take the node out first")
		case target.Minor() > v.Minor()+config.MaxKubeletSkew:
			refuse(name, fmt.Sprintf("its kubelet is of %s, more than three minor versions older than %s",
				kubelets[name], r.Change.To), r.Via.Remedies().CatchUp(r.Change.From))
		}
	}
	return nil
}

// CheckPods is a [Check] that refuses the drains of the rollout which must not begin: see [workload.Drains].
func (r *Rollout) CheckPods(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
	batches := slices.AppendSeq(r.drainBatches(), slices.Chunk(r.DrainedLater, 1))
	drains := workload.Drains{Via: r.Via, Purpose: workload.ForChange, Batches: batches, Spare: r.spareNodes()}
	return drains.Check(ctx, client, refuse)
}

// checkRemovedAPIs is a [Check] that refuses if clients still use an API that the new version has removed.
func (r *Rollout) checkRemovedAPIs(ctx context.Context, _ *kube.Client, refuse func(name, what, remedy string)) error {
	for _, m := range r.members() {
		client, err := m.API()
		if err != nil {
			return err
		}
		usage, err := client.FetchMetrics(ctx, r.Change.To)
		if err != nil {
			return exit.OnNode(m.Node.Name, err)
		}
		for _, api := range usage.RemovedAPIs {
			refuse(m.Node.Name, "its API server was asked for "+api+", which "+r.Change.To+" does not have any more",
				"find the client in the audit log (k8s.io/deprecated) and update it; "+
					"the count begins anew when the API server restarts")
		}
	}
	return nil
}

// CheckCertificates is a [Check] that refuses CAs which expire within a day, and so possibly during the rollout. The
// machines renew all other certificates.
func (r *Rollout) CheckCertificates(_ context.Context, _ *kube.Client, refuse func(name, what, remedy string)) error {
	for _, e := range r.Via.Certs.Expiries() {
		if e.CA && time.Until(e.NotAfter) < minCertificateLifetime {
			refuse("", fmt.Sprintf("the %s CA ends at %s", e.Name, e.NotAfter.Format(time.DateTime)),
				"run `slipway certs extend` with the version that runs")
		}
	}
	return nil
}

const (
	// unpackedTimes is the disk space that a blob needs, as a multiple of its size: it is stored and unpacked.
	unpackedTimes = 4
	mib           = 1 << 20
)

// CheckDiskSpace is a [Check] that refuses machines without enough disk space for both versions, which they hold until they
// pass the health gate.
func (r *Rollout) CheckDiskSpace(_ context.Context, _ *kube.Client, refuse func(name, what, remedy string)) error {
	for _, m := range r.Via.Machines {
		seen := map[string]bool{}
		var need int64
		for _, c := range m.Changes {
			for _, b := range c.Blobs {
				if !seen[b.Digest] {
					seen[b.Digest] = true
					need += b.Size * unpackedTimes
				}
			}
		}
		programs := m.Facts.Layout.Programs()
		if fs := m.Facts.Layout.FileSystems[programs]; fs.ReadOnly && slices.ContainsFunc(m.Changes, func(c node.Change) bool {
			return path.Dir(c.ID.Name()) == programs
		}) {
			refuse(m.Node.Name, "its programs change, and "+programs+" is read-only now", "mount it read-write for the change")
		}
		for _, path := range []string{"/", layout.Containerd} {
			if free, known := m.Facts.DiskFree[path]; known && need > 0 && free < need {
				refuse(m.Node.Name, fmt.Sprintf("%d MiB free below %s, and %d MiB are needed for two versions",
					free/mib, path, need/mib), "free some space, or grow the file system")
			}
		}
	}
	return nil
}

// checkStoredVersions refuses objects that etcd holds in an API version which the new minor version has removed. Its
// API servers could not read them.
func (r *Rollout) checkStoredVersions(ctx context.Context, _ *kube.Client, refuse func(name, what, remedy string)) error {
	releases, err := kubeflags.Kubernetes()
	if err != nil {
		return err
	}
	target := slices.IndexFunc(releases, func(release *kubeflags.Release) bool {
		return release.Version == kubeversion.MinorOf(r.Change.To)
	})
	if target < 0 || kubeversion.MinorsBetween(r.Change.From, r.Change.To) != 1 {
		return nil
	}
	client, err := r.members()[0].Etcd()
	if err != nil {
		return err
	}
	defer client.Close()
	stored, err := client.StoredKinds(ctx)
	if err != nil {
		return err
	}
	for _, kind := range stored {
		if scheme.Scheme.IsGroupRegistered(kind.Group) && releases[target].Removed(kind.GroupVersion().String(), kind.Kind) {
			refuse("", fmt.Sprintf("etcd holds %d objects as %s %s, which Kubernetes %s does not know any more",
				kind.Objects, kind.GroupVersion(), kind.Kind, r.Change.To),
				"write them anew with the version that runs, such as with `kubectl get --all-namespaces -o json | "+
					"kubectl replace -f -`")
		}
	}
	return nil
}
