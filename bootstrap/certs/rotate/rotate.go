// Package rotate replaces the keys of a cluster, and extends its CAs. Each phase changes the keyring and then runs an
// ordinary apply. See docs/design/security.md#key-rotation.
package rotate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/certs/revoke"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	clusterkeys "github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/backups"
	"github.com/slipway/slipway/bootstrap/step/rekey"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Options are the settings of a rotation that come from the command line.
type Options struct {
	// Keys are the keys to replace. None means all, or those of the unfinished rotation.
	Keys []pki.Key
	// Wait makes [Finish] wait until nothing needs the old keys, as long as the command's timeout.
	Wait bool
	// Force lets no object in the API stop the rotation, unless data would be lost: see [reach.Overrule]. [Finish] drops
	// the old keys although something needs them.
	Force bool
	// SelfSigned lets a self-signed CA follow an intermediate one.
	SelfSigned bool
}

// stance lets a rotation lock a thief out.
func (o Options) stance() reach.Stance { return reach.Stance{LocksOut: true, Force: o.Force} }

// Plan is the plan of [Rotate].
type Plan struct {
	operation.Plan `json:"-"`
	Keys           []pki.Key `json:"keys"`
	Resumes        pki.Phase `json:"resumes,omitempty"` // the phase of an unfinished rotation
	Phases         []Phase   `json:"phases"`
	Notes          []string  `json:"warnings,omitempty"` // who loses access
}

// Phase is one part of a [Plan].
type Phase struct {
	Name string `json:"name"`
	Does string `json:"does"`
	// Steps are those of the phase's apply. Only the first phase has them: each later one is planned when its turn comes.
	Steps []plan.Step `json:"steps,omitempty"`
}

// Rotate returns the operation that replaces keys up to the last phase: afterwards the new keys are in use, and the old
// ones are still accepted. It continues an unfinished rotation. Each phase takes the cluster's lock. Workers that do not
// answer are skipped, and catch up with a later apply.
func Rotate(o Options) operation.Operation[*Plan] {
	return operation.Operation[*Plan]{Kind: operation.Rotate, Stance: o.stance(), Plan: o.plan}
}

func (o Options) plan(ctx context.Context, via *reach.Reach) (*Plan, error) {
	p := new(Plan)
	var ended []access.Grant
	current, err := planPhase(ctx, via, func(keys *pki.Set) (err error) {
		p.Resumes = keys.Rotation().Phase
		ended, err = o.begin(keys, via)
		p.Notes = describeEnded(ended)
		if next := keys.NewestChain(); next != nil && slices.Contains(keys.Rotation().Keys, pki.KeyKubernetesCA) {
			p.Notes = append(p.Notes, next.Warnings(via.Cluster.PKI.Lifetime, time.Now())...)
			p.Notes = append(p.Notes, "The new CA is "+next.Name()+". Programs with OpenSSL, such as curl, that trust only the present CA "+
				"refuse the API servers as soon as these use it. They need the company's root, or the new kube-root-ca.crt")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	r := current.via.Certs.Rotation()
	p.Keys, p.Phases = r.Keys, remainingPhases(r)
	p.Phases[0].Steps = current.Steps
	if slices.Contains(r.Keys, pki.KeyKubernetesCA) || slices.Contains(r.Keys, pki.KeyServiceAccount) {
		nodes, err := findUnmanagedNodes(ctx, current.via)
		if err != nil { // a thief can cause this, and the last phase asks again
			p.Notes = append(p.Notes, "nodes that the file lacks are not known: "+err.Error())
		}
		for _, d := range nodes {
			p.Notes = append(p.Notes, d.String())
		}
	}
	p.Risks = slices.Concat(plan.ReplaceKeys.Each("This replaces "+operation.JoinKeys(r.Keys)), current.DrainRisks())
	p.Steps = step.Unlocked(slices.Concat(
		step.If(r.Phase == pki.Trusting, step.New("trust", trusting, func(ctx context.Context) (err error) {
			if err := endGrants(ctx, via, ended); err != nil {
				return err
			}
			if err := current.run(ctx); err != nil {
				return err
			}
			switchKeys := func(keys *pki.Set) error { return keys.SwitchKeys(time.Now()) }
			current, err = planPhase(ctx, via, after(current.via.Certs, switchKeys))
			return err
		})),
		step.New("issue", issuing, func(ctx context.Context) error {
			if err := current.run(ctx); err != nil {
				return err
			}
			return replaceUses(ctx, current.via)
		}),
	))
	return p, nil
}

// What the phases do.
const (
	trusting   = "all machines accept the old and the new keys"
	issuing    = "the new keys sign and encrypt; the same programs restart once more"
	encrypting = "every Secret is encrypted with the new key"
	refreshing = "kubelets restart if their pods still have tokens of the old key"
)

func remainingPhases(r pki.Rotation) []Phase {
	phases := []Phase{
		{Name: "trust", Does: trusting},
		{Name: "issue", Does: issuing},
	}
	if r.Phase == pki.Issuing {
		phases = phases[1:]
	}
	if slices.Contains(r.Keys, pki.KeyEncryption) {
		phases = append(phases, Phase{Name: "encrypt", Does: encrypting})
	}
	if slices.Contains(r.Keys, pki.KeyServiceAccount) {
		phases = append(phases, Phase{Name: "tokens", Does: refreshing})
	}
	return phases
}

// begin begins a rotation, unless one is unfinished. That one must have the same keys, if any are named. It
// returns the grants that the rotation ends, revoked ones included.
func (o Options) begin(keys *pki.Set, via *reach.Reach) (ended []access.Grant, _ error) {
	r, wanted := keys.Rotation(), o.Keys
	if r.Phase == pki.NotRotating {
		if len(wanted) == 0 {
			wanted = pki.Keys()
		}
		if slices.Contains(wanted, pki.KeyKubernetesCA) {
			ended = keys.Access.Grants
		}
		company, err := o.successor(keys, via.Cluster, wanted)
		if err != nil {
			return nil, err
		}
		return ended, keys.BeginRotationTo(company, wanted, via.Cluster.PKI, time.Now())
	}
	if slices.ContainsFunc(wanted, func(key pki.Key) bool { return !slices.Contains(r.Keys, key) }) {
		return nil, operation.RotationError(via, r)
	}
	event.Warn(via.Sink, "this continues the unfinished rotation of "+operation.JoinKeys(r.Keys)+", and makes no new keys. "+
		"If keys were stolen since it began, finish it and rotate once more")
	return nil, nil
}

// describeEnded returns a warning that names the people who lose their access with grants, or none if nobody does.
func describeEnded(grants []access.Grant) []string {
	var users []string
	for _, g := range (access.List{Grants: grants}).Accepted() {
		users = append(users, g.User)
	}
	if len(users) == 0 {
		return nil
	}
	slices.Sort(users)
	return []string{"the kubeconfigs of " + strings.Join(sanitize.Lines(slices.Compact(users), 20), ", ") +
		" stop working when the rotation begins. Afterwards, create new ones with `slipway kubeconfig --user NAME`"}
}

// endGrants ends the access of people before a control plane has new keys. A thief's grant could read those.
func endGrants(ctx context.Context, via *reach.Reach, grants []access.Grant) error {
	if len(grants) == 0 {
		return nil
	}
	for _, text := range describeEnded(grants) {
		event.Warn(via.Sink, text)
	}
	via = via.Fork(via.Sink) // it has the keys that the cluster has
	defer via.Disconnect()
	_, err := revoke.EndGrants().Run(ctx, via, operation.Consent{})
	return err
}

// errNotEncrypted matches the error of a rotation that could not encrypt all Secrets with the new key.
var errNotEncrypted = errors.New("the old encryption key is still needed")

// replaceUses encrypts all Secrets again, and replaces the tokens of running pods. All machines must have the
// phase [pki.Issuing]. It replaces the tokens even if it returns errNotEncrypted.
func replaceUses(ctx context.Context, via *reach.Reach) error {
	_, err := operation.New(operation.Rotate, planUses).Run(ctx, via, operation.Consent{})
	return err
}

func planUses(_ context.Context, via *reach.Reach, p *operation.Plan) error {
	keys := via.Certs.Rotation().Keys
	var notEncrypted error
	p.Steps = slices.Concat(
		step.If(slices.Contains(keys, pki.KeyEncryption), step.New("encrypt", encrypting, func(ctx context.Context) error {
			notEncrypted = reencrypt(ctx, via)
			return nil
		})),
		step.If(slices.Contains(keys, pki.KeyServiceAccount), step.New("tokens", refreshing, func(ctx context.Context) error {
			return reach.Overrule(ctx, via, refreshTokens(ctx, via))
		}, reach.Names(via.Machines)...)),
	)
	p.End = func(_ context.Context, failed error) error { return cmp.Or(notEncrypted, failed) }
	return nil
}

// reencrypt is [rekey.Reencrypt], with an error that matches errNotEncrypted.
func reencrypt(ctx context.Context, via *reach.Reach) error {
	err := rekey.Reencrypt(ctx, via)
	if err == nil || ctx.Err() != nil {
		return err
	}
	way := cmp.Or(exit.Remedy(err), "run the command again")
	switch {
	case via.API().CheckServing(ctx) != nil:
		way = remedy.AskDoctor
	case !via.Certs.Rotation().OnlyEncryption():
		way = "if a thief causes this, drop all other old keys first: `slipway certs rotate --finish --accept broken-workloads`" +
			"\nOtherwise " + way
	}
	return exit.Wrap(fmt.Errorf("%w: %w", errNotEncrypted, err)).WithRemedy(way)
}

// phase is one apply of a rotation. It has a reach of its own, because what a reach knows of its
// machines is out of date after one run.
type phase struct {
	*apply.Plan
	via *reach.Reach
}

// planPhase plans an apply of the keys as change leaves them. The phase is disconnected with via.
func planPhase(ctx context.Context, via *reach.Reach, change func(*pki.Set) error) (phase, error) {
	own := via.Fork(via.Sink)
	via.OnClose(func() error { own.Disconnect(); return nil })
	p, err := apply.Operation(keyOptions(operation.Rotate, change)).Prepare(ctx, own)
	return phase{p, own}, explainReverts(err)
}

func keyOptions(kind operation.Kind, change func(*pki.Set) error) apply.Options {
	return apply.Options{Keys: &apply.KeyChange{Kind: kind, Change: change}, SkipUnreachable: true}
}

// explainReverts replaces the remedy of an [*apply.RevertError], because only apply can overrule.
func explainReverts(err error) error {
	if reverts, is := errors.AsType[*apply.RevertError](err); is {
		return exit.New(exit.Input, reverts.Error(), "update the cluster file, for example with git pull, or apply it first")
	}
	return err
}

// run runs the phase. The consent to the rotation covers it, because a phase refuses to change more than the keys.
func (p phase) run(ctx context.Context) error { return p.Run(ctx, operation.Consent{Yes: true}) }

// skippedError returns an error with the code [exit.Skipped] if the phase has skipped machines.
func (p phase) skippedError() error {
	if err := p.Incomplete(); err != nil {
		return exit.Wrap(err).WithRemedy(reach.SkippedRemedy)
	}
	return nil
}

// after returns a change that calls change only if the cluster still has the keys of complete, which all machines have
// got. Otherwise another operator has gone on, and it is not known how far.
func after(complete *pki.Set, change func(*pki.Set) error) func(*pki.Set) error {
	return func(keys *pki.Set) error {
		if !bytes.Equal(keys.Keyring(), complete.Keyring()) {
			return exit.New(exit.Failed, "another command has changed the keys meanwhile", "run the command again")
		}
		return change(keys)
	}
}

// tokenReload is how long a pod may keep using a token after the kubelet has replaced the file. client-go reads it once a
// minute.
const tokenReload = 70 * time.Second

// tokenLifetime is how long after the switch of keys kubelets have replaced the usual tokens by themselves.
const tokenLifetime = 2 * time.Hour

// ErrDependents matches the error of a [Finish] that found something which needs the old keys.
var ErrDependents = errors.New("the old keys are still needed, so they stay valid")

// FinishPlan is the plan of [Finish].
type FinishPlan struct {
	operation.Plan
	CAHash string `json:"-"` // of the CA that signs backups from now on
}

// Finish returns the last phase of a rotation: the machines stop accepting the old keys. It first completes the phase
// before, and fails with [ErrDependents] if something still needs them, unless o.Force is set. If no rotation is
// unfinished, it completes a last phase that was interrupted. It ends with a backup.
//
// If Secrets cannot be written, o.Force still drops the other old keys, since a thief may need those to refuse the
// writes. The old encryption key then stays, and the run ends with an error.
func Finish(o Options) operation.Operation[*FinishPlan] {
	return operation.Operation[*FinishPlan]{Kind: operation.Rotate, Stance: o.stance(), Plan: o.planFinish}
}

func (o Options) planFinish(ctx context.Context, via *reach.Reach) (*FinishPlan, error) {
	before, err := planPhase(ctx, via, func(keys *pki.Set) error { return guardFinish(keys, via.Cluster) })
	if err != nil {
		return nil, err
	}
	r := before.via.Certs.Rotation()
	p := &FinishPlan{CAHash: before.via.Certs.CAHash()}
	p.Risks = before.DrainRisks() // a worker that has missed an upgrade catches up
	p.Steps = step.Unlocked(step.New("complete", "machines that lack the newest keys get them", before.run))
	last, backup := before, backups.ClosingStep(before.via)
	var notEncrypted error
	p.Close = operation.OnSuccess(func(context.Context) error { return last.leftUndone(notEncrypted) }) // after the backup
	if r.Phase == pki.NotRotating {
		p.Steps = append(p.Steps, backup...)
		return p, nil
	}
	p.Risks = slices.Concat(plan.DropKeys.Each("This drops the old "+operation.JoinKeys(r.Keys)), p.Risks)
	p.Steps = step.Unlocked(slices.Concat(p.Steps,
		step.New("dependents", "Secrets and tokens get the new keys, and nothing may need the old ones", func(ctx context.Context) error {
			err := replaceUses(ctx, before.via)
			if o.Force && errors.Is(err, errNotEncrypted) && !r.OnlyEncryption() {
				notEncrypted = err
				return nil
			}
			if err != nil || o.Force {
				return err
			}
			return waitUnused(ctx, before.via, o.Wait)
		}),
		step.New("retire", "the machines stop accepting the old keys", func(ctx context.Context) (err error) {
			last, err = retire(ctx, via, before.via.Certs, notEncrypted)
			return err
		}),
		backup,
	))
	return p, nil
}

// retire drops the old keys of issuing, and returns the phase that has done so. If notEncrypted is set, the old
// encryption key stays.
func retire(ctx context.Context, via *reach.Reach, issuing *pki.Set, notEncrypted error) (phase, error) {
	drop := (*pki.Set).FinishRotation
	if notEncrypted != nil {
		drop = (*pki.Set).FinishExceptEncryption
	}
	last, err := planPhase(ctx, via, after(issuing, func(keys *pki.Set) error { return drop(keys, time.Now()) }))
	if err != nil {
		return last, err
	}
	return last, last.run(ctx)
}

// leftUndone returns an error if the last phase has skipped machines, or has kept the old encryption key.
func (p phase) leftUndone(notEncrypted error) error {
	if notEncrypted == nil {
		return p.skippedError()
	}
	if err := p.skippedError(); err != nil {
		event.Warn(p.via.Sink, err.Error()+": "+exit.Remedy(err))
	}
	return exit.New(exit.Failed, "the machines that answer have dropped all other old keys, but "+notEncrypted.Error(),
		"`slipway certs rotate --finish` drops that one, or names what refuses Secrets")
}

// guardFinish returns an error unless the last phase of a rotation is the next, or may have been interrupted.
func guardFinish(keys *pki.Set, c *config.Cluster) error {
	remedy := "run `slipway certs rotate` first"
	switch phase := keys.Rotation().Phase; {
	case phase == pki.Trusting:
		return exit.New(exit.Input, "the new keys are not in use yet, so nothing was changed", remedy)
	case phase == pki.NotRotating && len(keys.Retired()) == 0:
		return exit.New(exit.Input, "there is no rotation to finish", remedy)
	}
	return nil
}

// waitUnused returns [ErrDependents] if something needs the old keys: at once, or if patient is set, at the end of the
// command's timeout. It then gives pods the time to read their new tokens.
func waitUnused(ctx context.Context, via *reach.Reach, patient bool) error {
	check := func(ctx context.Context) error {
		found, err := findDependents(ctx, via)
		return cmp.Or(err, found.Err())
	}
	return via.RunStage("dependents", func(sink event.Sink) error {
		err := check(ctx)
		if patient && err != nil {
			within, cancel := via.WithTimeout(ctx)
			defer cancel()
			err = wait.Wait(within, sink, wait.Condition{Name: "nothing needs the old keys", Test: check})
		}
		r := via.Certs.Rotation()
		if err != nil || !slices.Contains(r.Keys, pki.KeyServiceAccount) || time.Since(r.Since) > tokenLifetime {
			return err
		}
		sink.Emit(event.Event{Kind: event.Waiting, Subject: "tokens", Message: "pods get " + tokenReload.String() + " to read their new tokens"})
		return wait.Sleep(ctx, tokenReload)
	})
}

// Extension is the plan of [Extend].
type Extension struct {
	operation.Plan
	Until time.Time `json:"until"` // the earliest end of a CA afterwards
}

// Extend returns the operation that signs the CAs again with their own keys, for the ca_lifetime of the cluster file, and
// gives all machines the new certificates. It also repairs a cluster whose CAs have expired. signed is as for
// [pki.Set.Extend].
func Extend(signed []byte) operation.Operation[*Extension] {
	return operation.Operation[*Extension]{Kind: operation.Extend, Plan: func(ctx context.Context, via *reach.Reach) (*Extension, error) {
		p, err := apply.Operation(keyOptions(operation.Extend, func(keys *pki.Set) error {
			_, err := keys.Extend(via.Cluster.PKI.CALifetime, clusterkeys.Renewal(via.Cluster, keys, signed), time.Now())
			if errors.Is(err, pki.ErrRotating) { // which the state directory did not know
				return operation.RotationError(via, keys.Rotation())
			}
			return err
		})).Plan(ctx, via)
		if err != nil {
			return nil, explainReverts(err)
		}
		e := &Extension{Plan: p.Plan, Until: via.Certs.CAsEnd()}
		if len(e.Steps) > 0 {
			e.Risks = append(e.Risks, plan.ExtendCAs.Says("The CAs will be valid until "+e.Until.UTC().Format(time.RFC3339))...)
		}
		e.Close = func(ctx context.Context, failed error) error {
			if p.Close != nil {
				failed = p.Close(ctx, failed)
			}
			if failed != nil {
				return failed
			}
			skipped := phase{p, via}.skippedError()
			return errors.Join(warnUnmanaged(ctx, via), skipped)
		}
		return e, nil
	}}
}

// warnUnmanaged warns of the nodes that an extension has not reached, because the file lacks them.
func warnUnmanaged(ctx context.Context, via *reach.Reach) error {
	unmanaged, err := findUnmanagedNodes(ctx, via)
	for _, d := range unmanaged {
		d.Why = "is not in the cluster file, and stops working when its former CA certificate ends"
		event.Warn(via.Sink, d.String())
	}
	return err
}
