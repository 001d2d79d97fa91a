package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rekey"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// oldSecretsSteps returns the steps that encrypt the Secrets which kubeadm has left in clear, and adds that change to p.
// etcd itself says whether any are left, so the steps also follow an interruption, or the restore of an old backup. They
// wait for an apply that reaches every control plane.
func (a *Apply) oldSecretsSteps(ctx context.Context, p *plan.Plan) []plan.Step {
	f := a.fleet
	if a.options.kind() != operation.Apply || len(f.ControlPlanes()) < len(f.Cluster.ControlPlanes()) {
		return nil
	}
	if !a.takingOver && !a.hasOldSecrets(ctx, p) {
		return nil
	}
	p.Objects = append(p.Objects, plan.Object{ID: "Secrets in etcd", Action: node.Update, Reason: "encrypted"})
	encrypt := func(ctx context.Context, _ event.Sink) error {
		return withMember(f.ControlPlanes()[0], func(member *etcd.Client) error {
			if err := member.MarkOldSecrets(ctx, true); err != nil {
				return err
			}
			return rekey.EncryptPlaintext(ctx, f, member)
		})
	}
	erase := func(ctx context.Context) error {
		if err := admin.EraseHistory(ctx, f); err != nil {
			return err
		}
		return withMember(f.ControlPlanes()[0], func(member *etcd.Client) error { return member.MarkOldSecrets(ctx, false) })
	}
	return slices.Concat(
		step.Stage(f, "encrypt", "Secrets that etcd holds in clear are written again, encrypted", encrypt),
		step.New("defragment", "their former revisions leave etcd's database, one member at a time", erase, fleet.Names(f.ControlPlanes())...),
	)
}

// hasOldSecrets asks a member of etcd. If none can tell, it adds a warning to p: this apply may be their repair.
func (a *Apply) hasOldSecrets(ctx context.Context, p *plan.Plan) (has bool) {
	if a.down != nil || !fleet.HasServed(a.fleet) {
		return false
	}
	var err error
	for _, m := range slices.DeleteFunc(a.fleet.ControlPlanes(), a.members.Joins) {
		err = withMember(m, func(member *etcd.Client) (err error) {
			has, err = member.HasOldSecrets(ctx)
			return err
		})
		if err == nil {
			return has
		}
	}
	if err != nil {
		p.Warnings = append(p.Warnings, "it is not known whether all Secrets are encrypted: "+err.Error())
	}
	return false
}

// withMember calls do with a client of the member of etcd on m.
func withMember(m *fleet.Machine, do func(*etcd.Client) error) error {
	member, err := m.Etcd()
	if err != nil {
		return err
	}
	return errors.Join(do(member), member.Close())
}
