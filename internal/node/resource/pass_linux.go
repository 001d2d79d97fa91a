// Package resource diffs, applies and removes each kind of [node.Resource] on the machine. Each kind has its own file.
package resource

import (
	"context"
	"fmt"
	"sync"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/selinux"
	"github.com/slipway/slipway/pki/access"
)

// kind is what every kind of resource knows to do.
type kind interface {
	// diff compares the machine with the resource; nil means equal. It changes nothing.
	diff(ctx context.Context, p *Pass) (*node.Change, error)
	// claim notes in e, which is new, what release needs to put the machine back.
	// It is called before the resource is first applied, and may be again after a crash.
	claim(ctx context.Context, p *Pass, e *inventory.Entry) error
	// apply makes the machine as the resource says, knowing that it differs. A crash
	// in its midst leaves something that diff shows.
	apply(ctx context.Context, p *Pass) error
}

// kindOf returns the one field of r that is set.
func kindOf(r node.Resource) kind {
	switch {
	case r.Dir != nil && r.Dir.Volumes:
		return volumesDir{dir{r.Dir}}
	case r.Dir != nil:
		return dir{r.Dir}
	case r.File != nil && r.File.Path == access.ListPath:
		return accessList{file{r.File}}
	case r.File != nil && r.File.Path == layout.AdminConf:
		return adminConf{file{r.File}}
	case r.Mount != nil:
		return mount{r.Mount}
	case r.File != nil && r.File.LayerOf != nil:
		return layerLink{r.File}
	case r.File != nil && r.File.Renewal != nil && r.File.Renewal.ByKubelet:
		return rotated{file{r.File}}
	case r.File != nil:
		return file{r.File}
	case r.Binary != nil:
		return binary{r.Binary}
	case r.Image != nil:
		return image{r.Image}
	case r.Unit != nil:
		return unit{r.Unit}
	case r.Sysctl != nil:
		return sysctl{r.Sysctl}
	case r.Module != nil:
		return module{r.Module}
	case r.SELinuxModule != nil:
		return selinuxModule{r.SELinuxModule}
	case r.Account != nil:
		return account{r.Account}
	case r.Firewall != nil:
		return firewallRules{r.Firewall}
	}
	return swap{r.Swap}
}

// Pass is the context of one diff or converge: the machine, its inventory, the desired resources, and cached answers of
// systemd and containerd. It is not safe for concurrent use, except to apply binaries.
type Pass struct {
	machine.Machine
	Inventory *inventory.Inventory
	Applied   []node.Resource // what the machine last converged to, if it is known; changes show its text
	digestKey []byte
	resources map[node.ResourceID]node.Resource // by ID
	unitNames []string
	differs   map[node.ResourceID]bool      // IDs found to differ
	edited    map[node.ResourceID]bool      // files that the state leaves as they were applied, but whose content differs
	taking    bool                          // State.TakeOver, on a machine that another tool's cluster was on
	trial     bool                          // State.Trial
	units     map[string]unitStatus         // nil: not asked yet
	labels    map[labeledPath]selinux.Label // nil: not asked yet, or no SELinux
	images    *imageList                    // nil: not asked yet
	unpacked  []string                      // chain IDs of the layers that this pass has unpacked

	damage map[string][]node.Damage // by unit; no entry: not looked for yet

	onlyLabelDiffers map[node.ResourceID]bool

	imageRepair sync.Mutex // binaries are applied at once, and several may be the same file of an image
}

// NewPass returns a Pass for the state s on the machine m, whose inventory is inv.
func NewPass(m machine.Machine, inv *inventory.Inventory, s node.State) *Pass {
	p := &Pass{
		Machine: m, Inventory: inv, resources: map[node.ResourceID]node.Resource{}, differs: map[node.ResourceID]bool{},
		damage: map[string][]node.Damage{},
		taking: s.TakeOver && (inv.Found == nil || inventory.TakenOver(m, s.Cluster)),
		trial:  s.Trial,
	}
	p.digestKey, p.onlyLabelDiffers, p.edited = s.DigestKey, map[node.ResourceID]bool{}, map[node.ResourceID]bool{}
	for _, r := range s.Resources {
		p.resources[r.ID()] = r
		if r.Unit != nil {
			p.unitNames = append(p.unitNames, r.Unit.Name)
		}
	}
	return p
}

// appliedFile returns the file at path as it was last applied, or nil.
func (p *Pass) appliedFile(path string) *node.File {
	for _, r := range p.Applied {
		if r.File != nil && r.File.Path == path {
			return r.File
		}
	}
	return nil
}

// SaveOriginal records in the new entry e how the machine was before r, and copies a file that r will replace, so that
// [Pass.Remove] can restore it. Call it before r is first applied.
func (p *Pass) SaveOriginal(ctx context.Context, r node.Resource, e *inventory.Entry) error {
	if err := kindOf(r).claim(ctx, p, e); err != nil {
		return fmt.Errorf("%s: %w", r.ID(), err)
	}
	return nil
}

// Apply creates or updates the resource with that ID. Call it only for one that [Pass.Diff] has reported.
func (p *Pass) Apply(ctx context.Context, id node.ResourceID) error {
	var err error
	if !p.onlyLabelDiffers[id] {
		err = kindOf(p.resources[id]).apply(ctx, p)
	}
	if err == nil {
		err = p.applyLabels(p.resources[id])
	}
	if err != nil {
		return fmt.Errorf("%s: %w", id, err)
	}
	return nil
}

// Diff returns a change for each resource of s that differs from the machine, in order. It does not change the machine.
func (p *Pass) Diff(ctx context.Context, s node.State) ([]node.Change, error) {
	if err := p.lookUpLabels(ctx); err != nil {
		return nil, err
	}
	var changes []node.Change
	reported := map[labeledPath]bool{}
	for _, r := range s.Resources {
		c, err := kindOf(r).diff(ctx, p)
		if p.onlyLabelDiffers[r.ID()] = c == nil; c == nil && err == nil {
			c, err = p.diffLabels(r, reported)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.ID(), err)
		}
		if c != nil {
			c.ID, c.Host = r.ID(), p.isHost(r.ID())
			p.differs[c.ID] = !c.OnlyAtBoot()
			changes = append(changes, *c)
		}
	}
	return changes, nil
}

// isHost reports whether a host block sets that resource, or has set it until now.
func (p *Pass) isHost(id node.ResourceID) bool {
	e := p.Inventory.Entry(id)
	return p.resources[id].IsHost() || e != nil && e.Host
}

// Remove undoes the resource of e: it deletes what Slipway created, and restores what was there before. It is
// idempotent. gone is false for a directory that is not empty, and for a setting that is on trial.
func (p *Pass) Remove(ctx context.Context, e *inventory.Entry) (gone bool, err error) {
	kind, name := e.ID.Kind(), e.ID.Name()
	switch kind {
	case node.KindDir:
		return p.releaseDir(e, name)
	case node.KindFile, node.KindBinary:
		if err = p.releaseLayerCopy(name); err == nil {
			err = p.releaseFile(e, name)
		}
	case node.KindImage:
		err = p.releaseImage(ctx, name)
	case node.KindUnit:
		err = p.releaseUnit(ctx, e, name)
	case node.KindSysctl:
		err = p.releaseSysctl(e, name)
	case node.KindModule:
		err = p.releaseModule(e.ID)
	case node.KindSELinuxModule:
		err = selinux.RemoveModule(ctx, p.Machine, name)
	case node.KindAccount:
		err = p.releaseAccount(ctx, e, name)
	case node.KindFirewall:
		err = firewall.Remove(ctx, p.Machine, node.FirewallTool(name))
	case node.KindMount:
		err = p.releaseMount(ctx, e)
	case node.KindSwap:
		err = p.releaseSwap(e)
	default:
		err = fmt.Errorf("this slipway knows no %q", kind)
	}
	return err == nil && !p.IsOnTrial(e.ID), err
}
