package reach

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// OpenBundle sets via.Bundles and via.Bundle. It refuses a bundle that is not trusted or is for another Kubernetes version.
// Commands that install nothing need not call it.
func (via *Reach) OpenBundle() (err error) {
	if via.Bundles, err = via.openSet(via.Cluster.Kubernetes, via.Cluster.Bundle); err == nil {
		via.Bundle = via.Bundles.First()
	}
	return err
}

func (via *Reach) openSet(version, path string) (*bundle.Set, error) {
	return bundle.OpenSet(bundle.Search{
		Kubernetes: version, Path: path, SpecDir: filepath.Dir(via.Cluster.File), Executable: via.Binaries.Path, Trusted: via.TrustedBundles,
	})
}

// EtcdVersion returns the version of etcd in the bundle, or "" before [Reach.OpenBundle].
func (via *Reach) EtcdVersion() string {
	if via.Bundle == nil {
		return ""
	}
	return via.Bundle.Manifest().Versions["etcd"]
}

// HeldAt is [config.Cluster.HeldAt]. A command that runs on a node holds nothing back, because it changes only that node.
func (via *Reach) HeldAt(n config.Node) string {
	if via.LocalNode != "" {
		return ""
	}
	return via.Cluster.HeldAt(n)
}

// VersionOf returns the version of Kubernetes that the kubelet of n must have.
func (via *Reach) VersionOf(n config.Node) string {
	return cmp.Or(via.HeldAt(n), via.Cluster.Kubernetes)
}

// BundlesOf returns the bundles of the cluster's version, or of one at which workers are held. It opens the latter as
// [Reach.OpenBundle] does, which must have been called. It is safe for concurrent use.
func (via *Reach) BundlesOf(version string) (*bundle.Set, error) {
	c := via.Cluster
	if version == c.Kubernetes {
		return via.Bundles, nil
	}
	via.held.mu.Lock()
	defer via.held.mu.Unlock()
	if set := via.held.sets[version]; set != nil {
		return set, nil
	}
	set, err := via.openSet(version, bundleOf(c.Bundle, c.Kubernetes, version))
	if err != nil {
		return nil, exit.Errorf(exit.Input, "an upgrade block holds workers at Kubernetes %s: %w", version, err).
			WithRemedy(cmp.Or(exit.Remedy(err), "keep that bundle beside the cluster's for as long as workers are held"))
	}
	if via.held.sets == nil {
		via.held.sets = map[string]*bundle.Set{}
	}
	via.held.sets[version] = set
	return set, nil
}

// heldBundles are the open bundles of the versions at which workers are held.
type heldBundles struct {
	mu   sync.Mutex
	sets map[string]*bundle.Set // by version
}

// Bundle returns the bundle that has the kubelet and the container runtime of m. It needs m's facts.
func (m *Machine) Bundle() (*bundle.Bundle, error) {
	set, err := m.via.BundlesOf(m.via.VersionOf(m.Node))
	if err != nil {
		return nil, err
	}
	return set.For(m.Facts.Arch)
}

// NamesByArch returns the names of the machines whose facts are known, by their architecture.
func NamesByArch(machines []*Machine) map[string][]string {
	names := map[string][]string{}
	for _, m := range machines {
		if m.Facts.Arch != "" {
			names[m.Facts.Arch] = append(names[m.Facts.Arch], m.Node.Name)
		}
	}
	return names
}

// SelectBundles returns a bundle for each architecture in the facts of via's machines, and sets via.Bundle to the first.
// It fails if one is missing, or if they are from different sources. Call it after [Reach.OpenBundle].
func (via *Reach) SelectBundles() (selected []*bundle.Bundle, err error) {
	names := NamesByArch(via.Machines)
	for _, arch := range slices.Sorted(maps.Keys(names)) {
		b, err := via.Bundles.For(arch)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", sanitize.JoinWithAnd(names[arch]), err)
		}
		selected = append(selected, b)
		if parts := selected[0].Manifest().DifferingParts(b.Manifest()); len(parts) > 0 {
			return nil, exit.Errorf(exit.Input, "the bundles %s and %s were not built from the same sources: they differ in %s",
				selected[0].Path(), b.Path(), strings.Join(parts, ", ")).
				WithRemedy(fmt.Sprintf("replace both files with those of one release, or build both again: %s, and %s",
					rebuildCommand(selected[0]), rebuildCommand(b)))
		}
	}
	if len(selected) > 0 && via.Bundle != selected[0] {
		via.Bundle = selected[0]
	}
	return selected, nil
}

func rebuildCommand(b *bundle.Bundle) string {
	return bundle.BuildCommand(b.Manifest().Kubernetes, b.Manifest().Arch, b.Path())
}

// SendBlobs transfers the blobs that m.Changes need from the bundles of m's architecture. It reports progress to sink.
func (m *Machine) SendBlobs(ctx context.Context, sink event.Sink) error {
	return m.sendBlobs(ctx, m.Changes, sink)
}

func (m *Machine) sendBlobs(ctx context.Context, changes []node.Change, sink event.Sink) error {
	clusters, err := m.via.Bundles.For(m.Facts.Arch)
	if err != nil {
		return err
	}
	own, err := m.Bundle()
	if err != nil {
		return err
	}
	return m.Agent.SendBlobs(ctx, changes, sink, clusters, own)
}

// SwitchVersion makes the reach install the Kubernetes version wanted in place of current, whatever the cluster file
// says, and chooses the bundle for it. A rollback learns both versions only from the cluster's record. Call it before
// [Reach.OpenBundle]. The [config.Cluster] that was passed to [New] is not changed.
func (via *Reach) SwitchVersion(current, wanted string) {
	c := *via.Cluster
	c.Kubernetes, c.Bundle = wanted, bundleOf(c.Bundle, current, wanted)
	via.Cluster = &c
}

// bundleOf returns the path of the bundle for the version wanted. That is path itself, unless its bundle has the version
// was. Then it is a file beside it that is named after wanted, or "" to search the usual places.
func bundleOf(path, was, wanted string) string {
	dir, name := filepath.Split(path)
	var candidates []string
	if strings.Contains(name, was) {
		candidates = append(candidates, strings.ReplaceAll(name, was, wanted))
	} else if version, err := bundle.ReadVersion(path); err != nil || version != was {
		return path // the run reports a file that cannot be opened when it needs it
	}
	for _, architecture := range arch.Names() {
		candidates = append(candidates, bundle.FileName(wanted, architecture))
	}
	for _, name := range candidates {
		if _, err := os.Stat(dir + name); err == nil {
			return dir + name
		}
	}
	return ""
}
