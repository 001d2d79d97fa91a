package rollout

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

const (
	// unpackedTimes is the disk space that a blob needs, as a multiple of its size: it is stored and unpacked.
	unpackedTimes = 4
	mib           = 1 << 20
)

// CheckDiskSpace is a [Check] that refuses machines without enough disk space for both versions, which they hold until they
// pass the health gate.
func (r *Rollout) CheckDiskSpace(_ context.Context, _ *kube.Client, refuse func(name, what, remedy string)) error {
	for _, m := range r.Fleet.Machines {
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
	client, err := r.Fleet.ControlPlanes()[0].Etcd()
	if err != nil {
		return err
	}
	defer client.Close()
	stored, err := client.StoredKinds(ctx)
	if err != nil {
		return err
	}
	for _, kind := range slices.SortedFunc(maps.Keys(stored), func(a, b schema.GroupVersionKind) int {
		return strings.Compare(a.String(), b.String())
	}) {
		if scheme.Scheme.IsGroupRegistered(kind.Group) && releases[target].Removed(kind.GroupVersion().String(), kind.Kind) {
			refuse("", fmt.Sprintf("etcd holds %d objects as %s %s, which Kubernetes %s does not know any more",
				stored[kind], kind.GroupVersion(), kind.Kind, r.Change.To),
				"write them anew with the version that runs, such as with kubectl get --all-namespaces -o json | "+
					"kubectl replace -f -")
		}
	}
	return nil
}
