// Package rotate replaces the keys of a cluster, and extends its CAs. Each phase changes the keyring and then runs an
// ordinary apply. See docs/decisions/0083-a-rotation-is-three-applies.md.
package rotate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/certs/revoke"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rekey"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Options are the settings of a rotation that come from the command line.
type Options struct {
	// Keys are the keys to replace. None means all, or those of the unfinished rotation.
	Keys []pki.Key
	// Wait makes [Finish] wait until nothing needs the old keys, as long as the fleet's timeout.
	Wait bool
	// Force lets no object in the API stop the rotation, unless data would be lost: see [fleet.Overrule]. [Finish] drops
	// the old keys although something needs them.
	Force bool
}

// takePrecedence lets f, and the fleets that are forked from it, lock a thief out.
func (o Options) takePrecedence(f *fleet.Fleet) { f.LocksOut, f.Force = true, o.Force }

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
	return operation.Operation[*Plan]{Kind: operation.Rotate, Plan: o.plan}
}

func (o Options) plan(ctx context.Context, f *fleet.Fleet) (*Plan, error) {
	o.takePrecedence(f)
	p := new(Plan)
	var ended []access.Grant
	current, err := planPhase(ctx, f, func(keys *pki.Set) (err error) {
		p.Resumes = keys.Rotation().Phase
		ended, err = begin(keys, f, o.Keys)
		p.Notes = describeEnded(ended)
		if p.Resumes == pki.NotRotating {
			for _, name := range keys.Intermediates(keys.Rotation().Keys) {
				p.Notes = append(p.Notes, "the "+name+" CA is an intermediate CA, and its successor is self-signed")
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	r := current.fleet.Certs.Rotation()
	p.Keys, p.Phases = r.Keys, remainingPhases(r)
	p.Phases[0].Steps = current.Steps
	if slices.Contains(r.Keys, pki.KeyKubernetesCA) || slices.Contains(r.Keys, pki.KeyServiceAccount) {
		nodes, err := findUnmanagedNodes(ctx, current.fleet)
		if err != nil { // a thief can cause this, and the last phase asks again
			p.Notes = append(p.Notes, "nodes that the file lacks are not known: "+err.Error())
		}
		for _, d := range nodes {
			p.Notes = append(p.Notes, d.String())
		}
	}
	p.Risks = plan.ReplaceKeys.Each("This replaces " + journal.JoinKeys(r.Keys))
	p.Steps = step.Unlocked(slices.Concat(
		step.If(r.Phase == pki.Trusting, step.New("trust", trusting, func(ctx context.Context) (err error) {
			if err := endGrants(ctx, f, ended); err != nil {
				return err
			}
			if err := current.run(ctx); err != nil {
				return err
			}
			switchKeys := func(keys *pki.Set) error { return keys.SwitchKeys(time.Now()) }
			current, err = planPhase(ctx, f, after(current.fleet.Certs, switchKeys))
			return err
		})),
		step.New("issue", issuing, func(ctx context.Context) error {
			if err := current.run(ctx); err != nil {
				return err
			}
			return replaceUses(ctx, current.fleet)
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

// begin begins a rotation of wanted, unless one is unfinished. That one must have the same keys, if any are named. It
// returns the grants that the rotation ends, revoked ones included.
func begin(keys *pki.Set, f *fleet.Fleet, wanted []pki.Key) (ended []access.Grant, _ error) {
	r := keys.Rotation()
	if r.Phase == pki.NotRotating {
		if len(wanted) == 0 {
			wanted = pki.Keys()
		}
		if slices.Contains(wanted, pki.KeyKubernetesCA) {
			ended = keys.Access.Grants
		}
		return ended, keys.BeginRotation(wanted, f.Cluster.PKI, time.Now())
	}
	if slices.ContainsFunc(wanted, func(key pki.Key) bool { return !slices.Contains(r.Keys, key) }) {
		return nil, journal.RotationError(f, r)
	}
	fleet.Warn(f.Sink, "this continues the unfinished rotation of "+journal.JoinKeys(r.Keys)+", and makes no new keys. "+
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
		" stop working when the rotation begins. Afterwards, create new ones with slipway kubeconfig --user"}
}

// endGrants ends the access of people before a control plane has new keys. A thief's grant could read those.
func endGrants(ctx context.Context, f *fleet.Fleet, grants []access.Grant) error {
	if len(grants) == 0 {
		return nil
	}
	for _, text := range describeEnded(grants) {
		fleet.Warn(f.Sink, text)
	}
	f = f.Fork(f.Sink) // it has the keys that the cluster has
	defer f.Disconnect()
	_, err := revoke.EndGrants().Run(ctx, f, operation.Consent{})
	return err
}

// errNotEncrypted matches the error of a rotation that could not encrypt all Secrets with the new key.
var errNotEncrypted = errors.New("the old encryption key is still needed")

// replaceUses encrypts all Secrets again, and replaces the tokens of running pods. All machines must have the
// phase [pki.Issuing]. It replaces the tokens even if it returns errNotEncrypted.
func replaceUses(ctx context.Context, f *fleet.Fleet) error {
	_, err := operation.New(operation.Rotate, planUses).Run(ctx, f, operation.Consent{})
	return err
}

func planUses(_ context.Context, f *fleet.Fleet, p *operation.Plan) error {
	keys := f.Certs.Rotation().Keys
	var notEncrypted error
	p.Steps = slices.Concat(
		step.If(slices.Contains(keys, pki.KeyEncryption), step.New("encrypt", encrypting, func(ctx context.Context) error {
			notEncrypted = reencrypt(ctx, f)
			return nil
		})),
		step.If(slices.Contains(keys, pki.KeyServiceAccount), step.New("tokens", refreshing, func(ctx context.Context) error {
			return fleet.Overrule(ctx, f, refreshTokens(ctx, f))
		}, fleet.Names(f.Machines)...)),
	)
	p.End = func(_ context.Context, failed error) error { return cmp.Or(notEncrypted, failed) }
	return nil
}

// reencrypt is [rekey.Reencrypt], with an error that matches errNotEncrypted.
func reencrypt(ctx context.Context, f *fleet.Fleet) error {
	err := rekey.Reencrypt(ctx, f)
	if err == nil || ctx.Err() != nil {
		return err
	}
	remedy := cmp.Or(exit.Remedy(err), "run the command again")
	if !f.Certs.Rotation().OnlyEncryption() {
		remedy = "if a thief causes this, drop all other old keys first: slipway certs rotate --finish --force -f " + f.Cluster.File +
			"\nOtherwise " + remedy
	}
	return exit.Wrap(fmt.Errorf("%w: %w", errNotEncrypted, err)).WithRemedy(remedy)
}
