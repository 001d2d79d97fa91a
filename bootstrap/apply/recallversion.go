package apply

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// recallVersion corrects the Kubernetes version in the state directory by the one that the control planes run. The
// record may be lost, or may not know of an upgrade. If the control planes differ, it notes an unfinished upgrade.
// recorded says whether the state directory agrees with a record.
func recallVersion(ctx context.Context, f *fleet.Fleet, recorded bool) error {
	running, err := controlPlaneVersions(ctx, f)
	if err != nil || len(running) == 0 {
		return err
	}
	newest := slices.MaxFunc(running, kubeversion.Compare)
	var was journal.Applied
	var change journal.VersionChange
	if _, err := f.Dir.Get(journal.AppliedFile, &was); err != nil {
		return err
	}
	if _, err := f.Dir.Get(journal.VersionChangeFile, &change); err != nil {
		return err
	}
	switch {
	case change.Unfinished() && !kubeversion.Older(change.To, newest), was.Kubernetes == newest:
		return nil
	case recorded && !kubeversion.Older(was.Kubernetes, newest): // somebody has edited the manifests, which apply repairs
		return nil
	}
	if err := recallApplied(ctx, f); err != nil {
		return err
	}
	if _, err := f.Dir.Get(journal.AppliedFile, &was); err != nil {
		return err
	}
	was.Kubernetes, change = slices.MinFunc(running, kubeversion.Compare), journal.VersionChange{}
	if was.Kubernetes != newest {
		change = journal.VersionChange{From: was.Kubernetes, To: newest, Inferred: true,
			Begun: time.Now().UTC().Truncate(time.Second)}
	}
	if err := f.Dir.Put(journal.VersionChangeFile, change); err != nil {
		return err
	}
	return f.Dir.Put(journal.AppliedFile, was)
}

// controlPlaneVersions returns the versions in the API servers' manifests on the connected machines of this cluster.
func controlPlaneVersions(ctx context.Context, f *fleet.Fleet) ([]string, error) {
	planes := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.Host == nil || m.Facts.Cluster == ""
	})
	found := make([]string, len(planes))
	err := fleet.ForEach(planes, func(m *fleet.Machine) error {
		files, err := fleet.ReadFiles(ctx, m, []string{fleet.APIServerManifest})
		if api, broken := fleet.ParseStaticPodContainer(files, fleet.APIServerManifest); broken == nil { // apply repairs a broken one
			_, found[slices.Index(planes, m)], _ = strings.Cut(api.Image, ":v")
		}
		return err
	})
	return slices.DeleteFunc(found, func(v string) bool { return kubeversion.MinorOf(v) == "" }), err
}
