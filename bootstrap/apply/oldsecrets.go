package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rekey"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// findOldSecrets adds to p the encryption of the Secrets that kubeadm has left in clear. etcd itself says whether any are
// left, so that also follows an interruption, or the restore of an old backup. It waits for an apply that reaches every
// control plane.
func (a *Apply) findOldSecrets(ctx context.Context, p *plan.Plan) {
	via := a.via
	if a.options.kind() != operation.Apply || len(via.ControlPlanes()) < len(via.Cluster.ControlPlanes()) {
		return
	}
	if a.encryptsOld = a.takingOver || a.hasOldSecrets(ctx, p); a.encryptsOld {
		p.Objects = append(p.Objects, plan.Object{ID: "Secrets in etcd", Action: node.Update, Reason: "encrypted"})
	}
}

// oldSecretsSteps returns the steps for what [Apply.findOldSecrets] has found.
func (a *Apply) oldSecretsSteps() []plan.Step {
	if !a.encryptsOld {
		return nil
	}
	via := a.via
	encrypt := func(ctx context.Context, sink event.Sink) error {
		return withMember(via.ControlPlanes()[0], func(member *etcd.Client) error {
			if err := member.MarkOldSecrets(ctx, true); err != nil {
				return err
			}
			return rekey.EncryptPlaintext(ctx, via, member, sink)
		})
	}
	erase := func(ctx context.Context) error {
		if err := admin.EraseHistory(ctx, via); err != nil {
			return err
		}
		return withMember(via.ControlPlanes()[0], func(member *etcd.Client) error { return member.MarkOldSecrets(ctx, false) })
	}
	return slices.Concat(
		step.Stage(via, "encrypt", "Secrets that etcd holds in clear are written again, encrypted", encrypt),
		step.New("defragment", "their former revisions leave etcd's database, one member at a time", erase, reach.Names(via.ControlPlanes())...),
	)
}

// hasOldSecrets asks a healthy member of etcd. If none can tell, it adds a warning to p: this apply may be their repair.
func (a *Apply) hasOldSecrets(ctx context.Context, p *plan.Plan) (has bool) {
	if a.down != nil || !a.via.View().HasServed() {
		return false
	}
	isSilent := func(m *reach.Machine) bool { return !a.members.Healthy[components.PeerURL(m.Node)] }
	var err error
	for _, m := range slices.DeleteFunc(a.via.ControlPlanes(), isSilent) {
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
func withMember(m *reach.Machine, do func(*etcd.Client) error) error {
	member, err := m.Etcd()
	if err != nil {
		return err
	}
	return errors.Join(do(member), member.Close())
}
