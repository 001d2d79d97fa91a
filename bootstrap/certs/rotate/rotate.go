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

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/certs/revoke"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/rekey"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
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

// fork returns a fleet like f with the precedence of a rotation. It has no connections.
func (o Options) fork(f *fleet.Fleet) *fleet.Fleet {
	f = f.Fork(f.Sink)
	f.LocksOut, f.Force = true, o.Force
	return f
}

// Plan describes what [Run] would do.
type Plan struct {
	Keys     []pki.Key `json:"keys"`
	Resumes  pki.Phase `json:"resumes,omitempty"` // the phase of an unfinished rotation
	Phases   []Phase   `json:"phases"`
	Warnings []string  `json:"warnings,omitempty"`
}

// Phase is one part of a [Plan].
type Phase struct {
	Name string `json:"name"`
	Does string `json:"does"`
	// Steps are those of the phase's apply. Only the first phase has them: each later one is planned when its turn comes.
	Steps []plan.Step `json:"steps,omitempty"`
}

// NewPlan checks that the keys can be rotated, and describes how. It changes nothing. f needs no connections, and gets none.
func NewPlan(ctx context.Context, f *fleet.Fleet, o Options) (*Plan, error) {
	p := new(Plan)
	err := withApply(ctx, o.fork(f), rotateCommand, func(keys *pki.Set) error {
		p.Resumes = keys.Rotation().Phase
		ended, err := begin(keys, f, o.Keys)
		p.Warnings = describeEnded(ended)
		if p.Resumes == pki.NotRotating {
			for _, name := range keys.Intermediates(keys.Rotation().Keys) {
				p.Warnings = append(p.Warnings, "the "+name+" CA is an intermediate CA, and its successor is self-signed")
			}
		}
		return err
	}, func(f *fleet.Fleet, _ *apply.Apply, first *plan.Plan) error {
		p.Keys, p.Phases = f.Certs.Rotation().Keys, remainingPhases(f.Certs.Rotation())
		p.Phases[0].Steps = first.Steps
		if !slices.Contains(p.Keys, pki.KeyKubernetesCA) && !slices.Contains(p.Keys, pki.KeyServiceAccount) {
			return nil
		}
		nodes, err := findUnmanagedNodes(ctx, f)
		for _, d := range nodes {
			p.Warnings = append(p.Warnings, d.String())
		}
		return err
	})
	return p, err
}

func remainingPhases(r pki.Rotation) []Phase {
	phases := []Phase{
		{Name: "trust", Does: "all machines accept the old and the new keys"},
		{Name: "issue", Does: "the new keys sign and encrypt; the same programs restart once more"},
	}
	if r.Phase == pki.Issuing {
		phases = phases[1:]
	}
	if slices.Contains(r.Keys, pki.KeyEncryption) {
		phases = append(phases, Phase{Name: "encrypt", Does: "every Secret is encrypted with the new key"})
	}
	if slices.Contains(r.Keys, pki.KeyServiceAccount) {
		phases = append(phases, Phase{Name: "tokens", Does: "kubelets restart if their pods still have tokens of the old key"})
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
		return nil, unfinishedError(r, f.Cluster)
	}
	fleet.Warn(f.Sink, "this continues the unfinished rotation of "+JoinKeys(r.Keys)+", and makes no new keys. "+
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
	return revoke.EndGrants(ctx, f, node.ApplyCommand)
}

func unfinishedError(r pki.Rotation, c *config.Cluster) error {
	return exit.New(exit.Input, fmt.Sprintf("the rotation of %s is unfinished, so nothing was changed", JoinKeys(r.Keys)),
		fmt.Sprintf("end it first: slipway certs rotate -f %s && slipway certs rotate --finish -f %[1]s", c.File))
}

// JoinKeys returns the names of keys as a phrase.
func JoinKeys(keys []pki.Key) string {
	var names []string
	for _, key := range keys {
		names = append(names, string(key))
	}
	return fleet.JoinWithAnd(names)
}

// Run replaces keys up to the last phase: afterwards the new keys are in use, and the old ones are still accepted. It
// continues an unfinished rotation. Each phase takes the cluster's lock. Workers that do not answer are skipped, and
// catch up with a later apply. f needs no connections, and gets none.
func Run(ctx context.Context, f *fleet.Fleet, o Options) error {
	f = o.fork(f)
	var trusted *pki.Set
	var ended []access.Grant
	change := func(keys *pki.Set) (err error) {
		ended, err = begin(keys, f, o.Keys)
		return err
	}
	err := withApply(ctx, f, rotateCommand, change,
		func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
			if err := endGrants(ctx, f, ended); err != nil {
				return err
			}
			if err := a.Run(ctx, p); err != nil {
				return err
			}
			if f.Certs.Rotation().Phase == pki.Issuing {
				return replaceUses(ctx, f)
			}
			trusted = f.Certs
			return nil
		})
	if err != nil || trusted == nil {
		return err
	}
	return withApply(ctx, f, rotateCommand, after(trusted, func(keys *pki.Set) error { return keys.SwitchKeys(time.Now()) }),
		func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
			if err := a.Run(ctx, p); err != nil {
				return err
			}
			return replaceUses(ctx, f)
		})
}

// errNotEncrypted matches the error of a rotation that could not encrypt all Secrets with the new key.
var errNotEncrypted = errors.New("the old encryption key is still needed")

// replaceUses encrypts all Secrets again, and replaces the tokens of running pods. All machines must have the
// phase [pki.Issuing]. It replaces the tokens even if it returns errNotEncrypted.
func replaceUses(ctx context.Context, f *fleet.Fleet) error {
	return lock.WithCluster(ctx, f, node.ApplyCommand, func(ctx context.Context) error {
		keys := f.Certs.Rotation().Keys
		var notEncrypted error
		if slices.Contains(keys, pki.KeyEncryption) {
			notEncrypted = reencrypt(ctx, f)
		}
		if slices.Contains(keys, pki.KeyServiceAccount) {
			if err := fleet.Overrule(ctx, f, refreshTokens(ctx, f)); err != nil {
				return cmp.Or(notEncrypted, err)
			}
		}
		return notEncrypted
	})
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
