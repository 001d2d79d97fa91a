package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/guard"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// guardInputs checks the cluster file, the state directory and the archive against each other, before any connection is
// made.
func (r *Restore) guardInputs() error {
	s := r.source
	if s.name != "" && s.name != r.via.Cluster.Name {
		return exit.New(exit.Input,
			fmt.Sprintf("%s is of the cluster %q, and the file of %q", s.path, s.name, r.via.Cluster.Name),
			"restore it with the file and the state directory of its own cluster")
	}
	if ahead := time.Until(s.taken); ahead > preflight.MaxSkew {
		return exit.New(exit.Input,
			fmt.Sprintf("%s was taken %s from now, at %s: the clock is wrong, here or on the machine that took it",
				s.path, ahead.Round(time.Second), s.taken.Local().Format(time.DateTime)),
			"set the clock right: certificates and leases go by it")
	}
	return r.guardClusterFile()
}

// guardClusterFile refuses a cluster file that does not fit the restored data.
func (r *Restore) guardClusterFile() error {
	was := r.via.Dir.State().Applied
	s := r.source
	archived, warning := s.cluster(r.via.Cluster.Kubernetes)
	r.flaws = nil
	if warning != "" {
		r.flaws = []string{warning}
	}
	if was == (statedir.Applied{}) && archived != nil {
		was = statedir.AppliedFrom(archived)
	}
	if was == (statedir.Applied{}) && warning != "" {
		r.flaws = append(r.flaws, "nothing says which address ranges, DNS domain and pod network the cluster had: the file must have the same")
	}
	if err := r.guardExchanged(archived); err != nil {
		return err
	}
	certs := r.via.Certs
	if certs == nil {
		certs, _ = r.via.ReadStoredCerts() // findCerts reports an error
	}
	objections := guard.Skipped(r.via.Cluster, r.via.Dir.State().RemovedNodes(), certs.ClusterID())
	objections = append(objections, guard.Settings(r.via.Cluster, was)...)
	before := r.via.Dir.State().AppliedNodes()
	for _, n := range r.via.Cluster.Nodes {
		for _, old := range before {
			if n.Address == old.Address && n.Role != old.Role {
				objections = append(objections,
					guard.NodeObjection(n, "Changed role",
						"The machine at %s was applied as %s, a %s. Restore with role = %q, and change it afterwards.",
						n.Address, old.Name, old.Role, old.Role))
			}
		}
	}
	return r.via.Cluster.Refuse(objections...)
}

// guardUndoing refuses a cluster file that undoes the work of other operators, because a restore applies the file.
// [Options.Overrule] overrides that. A node's own declaration is outdated once a cluster file was applied over SSH.
func (r *Restore) guardUndoing(ctx context.Context) error {
	via, h := r.via, r.history
	settings := via.Certs.KeyedDigest(via.Cluster.Digest())
	if r.journal.Settings == settings { // it has passed the checks, and the state may have changed since
		return nil
	}
	r.journal.Settings = settings
	if err := r.guardClusterFile(); err != nil {
		return err
	}
	if isOnNode(via) {
		return guardNotManagedByFile(ctx, via)
	}
	reverts, serial := h.log.DescribeReverts(h.inputs, config.VersionSetting), strconv.FormatInt(h.log.Last().Serial, 10)
	if len(reverts) == 0 || r.options.Overrule == serial {
		return nil
	}
	return exit.New(exit.Input, "nothing was changed: "+strings.Join(reverts, ". "),
		"update the cluster file, for example with git pull. If you mean to undo that work, add `--accept revert="+serial+"`")
}

// guardMachines refuses machines that are not the declared nodes, and chooses the certificates of the others.
func (r *Restore) guardMachines(ctx context.Context) error {
	if err := cmp.Or(guard.Machines(r.via.Cluster, r.via.View()), reach.GuardOwners(r.via.Machines)); err != nil {
		return err
	}
	if err := r.findTakeover(ctx); err != nil {
		return err
	}
	if err := keys.Ensure(ctx, r.via); err != nil {
		return err
	}
	return keys.AdmitNodes(r.via, r.options.AllowReuse)
}

// guardVersions refuses data that the bundle's Kubernetes or etcd could not read, or would read differently.
func guardVersions(via *reach.Reach, s *source) error {
	if s.kubernetes == "" {
		via.Sink.Emit(event.Event{Kind: event.Warning,
			Message: fmt.Sprintf("%s does not say of which version of Kubernetes it is: "+
				"that %s can read it is for you to know", s.path, via.Cluster.Kubernetes)})
	} else if !kubeversion.SameMinor(s.kubernetes, via.Cluster.Kubernetes) {
		return exit.New(exit.Input,
			fmt.Sprintf("%s is of Kubernetes %s, and the file says %s", s.path, s.kubernetes, via.Cluster.Kubernetes),
			via.Remedies().RestoreVersion(s.kubernetes))
	}
	refused, err := preflight.RefusedFlags(via.Cluster) // the file may have gone back to an older version
	return cmp.Or(err, via.Cluster.Refuse(refused...), guardEtcdVersion(via, s))
}

// guardEtcdVersion refuses data that a newer etcd than the bundle's has written.
func guardEtcdVersion(via *reach.Reach, s *source) error {
	ours := via.EtcdVersion()
	if s.etcd == "" || ours == "" {
		return nil
	}
	was, err := version.ParseGeneric(s.etcd)
	if err != nil {
		return fmt.Errorf("%s: the version of etcd, %q: %w", s.path, s.etcd, err)
	}
	now, err := version.ParseGeneric(ours)
	if err != nil {
		return fmt.Errorf("the bundle's version of etcd, %q: %w", ours, err)
	}
	if was.Major() != now.Major() || was.Minor() > now.Minor() {
		return exit.New(exit.Input,
			fmt.Sprintf("%s is of etcd %s, and the etcd %s in %s cannot read that", s.path, s.etcd, ours, via.Bundle.Path()),
			"name a bundle with etcd "+kubeversion.MinorOf(s.etcd)+" in the cluster file, and run the same command again")
	}
	return nil
}

// guardCluster refuses data of another cluster than the one that the keys belong to. Preflight checks the machines.
func guardCluster(s *source, certs *pki.Set, stateDir string) error {
	remedy := fmt.Sprintf("restore it with the file and the state directory of its own cluster. "+
		"If that directory is lost, move this one away: `mv %s %[1]s.old`", sanitize.ShellWord(stateDir))
	if s.id != "" && s.id != node.OriginalID(certs.ClusterID()) {
		return exit.New(exit.Input,
			fmt.Sprintf("%s is of another cluster of that name: its id is %s, that of the keys here %s", s.path, s.id,
				certs.ClusterID()),
			remedy)
	}
	if s.ca == "" {
		return nil
	}
	trusted, err := pki.FromCACertificate([]byte(s.ca))
	if err != nil || certs.CAStatuses()[trusted.CAHash()] == pki.CAUnknown {
		return exit.New(exit.Input, s.path+" is of another cluster: the authority that its pods trust is not the one here",
			remedy)
	}
	return nil
}

// guardDiskSpace refuses control planes without space for a snapshot of size bytes and the new data: the old data stays
// beside them.
func guardDiskSpace(via *reach.Reach, size int64) error {
	var unfit []error
	need := node.EtcdRestoreRequest{Size: size}.SpaceNeeded()
	for _, m := range via.ControlPlanes() {
		if free, known := m.Facts.DiskFree[layout.Etcd]; known && free < need {
			unfit = append(unfit,
				exit.Unfit(m.Node.Name,
					fmt.Sprintf("%s has %d MiB free, and restoring takes %d MiB beside the data that is there",
						layout.Etcd, free>>20, need>>20),
					"free some space there"))
		}
	}
	return errors.Join(unfit...)
}
