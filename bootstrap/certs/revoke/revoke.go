// Package revoke gives and ends access to the API by client certificate. It changes the cluster's access list, and
// checks that each API server enforces the change. See package access for the list.
package revoke

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki/access"
)

// Result says how the access list has changed.
type Result struct {
	Revoked  []string `json:"revoked,omitempty"`  // user names whose certificates are refused
	Admitted []string `json:"admitted,omitempty"` // user names of nodes that are accepted again
	Grants   int      `json:"kubeconfigs"`        // how many listed kubeconfigs these users have
	Admin    string   `json:"admin,omitempty"`    // the administrator's new user name
	// Enforcing are the control planes whose API servers were seen to enforce the change. Pending are the others.
	Enforcing []string `json:"enforcing"`
	Pending   []string `json:"pending,omitempty"`
}

// ReadList returns the cluster's access list: the union of the copies in the state directory and on the connected
// control planes. [access.List.Accepted] has the people with access. ReadList does no I/O: f must be connected.
func ReadList(f *fleet.Fleet) access.List {
	fleet.FollowAccessList(f)
	return f.Certs.Access.Merge(access.List{}, time.Now())
}

// Options are the settings of slipway certs revoke.
type Options struct {
	Request     Request
	NoRestart   bool // open streams stay
	RestartOnly bool // Request does not count
}

// Outcome is what [Revoke] has done.
type Outcome struct {
	*Result               // nil if the access list has not changed
	Restarted    []string `json:"restarted,omitempty"`    // control planes whose API servers were restarted
	NotRestarted []string `json:"notRestarted,omitempty"` // control planes on which streams may still be open
}

// Revoke returns the operation that changes the access list, and restarts the API servers. The change needs no lock,
// and once it is stored, no failure prevents the restarts: a thief's webhook can make the checks fail. A second run
// repeats the checks. For the administrator it also revokes once more.
func Revoke(o Options) operation.Operation[*operation.Result[Outcome]] {
	return operation.Returning(operation.Revoke, o.plan)
}

func (o Options) plan(ctx context.Context, f *fleet.Fleet, p *operation.Result[Outcome]) error {
	if err := connect(ctx, f); err != nil {
		return err
	}
	out := &p.Value
	var unconfirmed error
	if !o.RestartOnly {
		after, result, err := o.Request.apply(f.Certs.Access, f.Cluster, time.Now())
		if err != nil {
			return err
		}
		p.Steps = step.Unlocked(step.New("revoke", "the control planes store the change, and enforce it", func(ctx context.Context) error {
			out.Result, unconfirmed = publish(ctx, f, after, result)
			if out.Result == nil || ctx.Err() != nil {
				return unconfirmed
			}
			return nil
		}))
	}
	if o.Request.Admin {
		p.Risks = plan.RevokeAdmin.Says("All kubeconfigs of the administrator stop working, also those of scripts")
	}
	if !o.Request.Undo {
		out.NotRestarted = fleet.Names(f.ControlPlanes())
	}
	if !o.Request.Undo && !o.NoRestart {
		f.LocksOut = true
		p.Steps = append(p.Steps, restartSteps(f, func(name string) {
			out.Restarted = append(out.Restarted, name)
			out.NotRestarted = slices.DeleteFunc(out.NotRestarted, func(other string) bool { return other == name })
		})...)
	}
	p.Close = func(_ context.Context, failed error) error {
		if errors.Is(failed, unconfirmed) {
			return failed
		}
		return errors.Join(unconfirmed, failed)
	}
	return nil
}

// publish saves the list after on the control planes and in the state directory, and waits until the API servers
// enforce it. It completes result, and returns it if the list is stored, also with the error of a later check.
func publish(ctx context.Context, f *fleet.Fleet, after access.List, result *Result) (_ *Result, err error) {
	err = f.RunStage("revoke", func(event.Sink) error {
		f.Certs.Access = after
		if result.Admin != "" {
			if _, err := f.Certs.EnsureAdmin(f.Cluster, time.Now()); err != nil {
				return err
			}
		}
		// The cluster is first: a state directory that cannot be written must not keep the revocation from it.
		return fleet.PublishAccessList(ctx, f)
	})
	if err != nil {
		return nil, err
	}
	if err := saveIfKept(f); err != nil {
		return result, err
	}
	var reviews []review
	for _, user := range result.Revoked {
		reviews = append(reviews, review{user: user, denied: true})
	}
	for _, user := range result.Admitted {
		reviews = append(reviews, review{user: user})
	}
	if result.Enforcing, result.Pending, err = waitEnforced(ctx, f, reviews); err != nil {
		return result, err
	}
	return result, dropRevokedCAs(ctx, f)
}

// connect connects to the control planes, and returns an error if none of those that answer has an access list.
func connect(ctx context.Context, f *fleet.Fleet) error {
	if err := fleet.RequireCluster(ctx, f); err != nil {
		return err
	}
	if !slices.ContainsFunc(f.Machines, func(m *fleet.Machine) bool { return m.Host != nil }) {
		return fleet.ConnectErrors(f)
	}
	if err := refreshDeclaration(ctx, f); err != nil {
		return err
	}
	fleet.FollowAccessList(f)
	return fleet.RequireAccessList(f)
}

// saveIfKept saves f.Certs, unless the state directory has no keys and the command has fetched them.
func saveIfKept(f *fleet.Fleet) error {
	if _, err := f.ReadStoredCerts(); errors.Is(err, statedir.ErrEmpty) {
		return nil
	}
	return f.Dir.Save(f.Certs)
}

// dropRevokedCAs takes the CAs of revoked grants from aggregated API servers, which accept clients by themselves.
func dropRevokedCAs(ctx context.Context, f *fleet.Fleet) error {
	if !slices.ContainsFunc(f.Certs.Access.Grants, access.Grant.IsRevoked) {
		return nil
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return client.DropAuthenticationCAs(ctx, func(ca *x509.Certificate) bool {
		return slices.ContainsFunc(f.Certs.Access.Grants, func(g access.Grant) bool {
			return g.IsRevoked() && slices.Equal(g.CA, ca.Raw)
		})
	})
}

// Grant returns the operation that adds g to the cluster's access list, and waits until the API servers accept its
// certificate. It warns of control planes that do not answer. They accept the certificate once they are back.
func Grant(g access.Grant) operation.Operation[*operation.Plan] {
	return operation.New(operation.Grant, func(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
		p.Steps = step.New("grant", "the API servers accept the certificate", func(ctx context.Context) error { return grant(ctx, f, g) })
		return connect(ctx, f)
	})
}

func grant(ctx context.Context, f *fleet.Fleet, g access.Grant) (err error) {
	if f.Certs.Access, err = f.Certs.Access.WithGrant(g, time.Now()); err != nil {
		return err
	}
	if err := fleet.PublishAccessList(ctx, f); err != nil {
		return err
	}
	_, pending, err := waitEnforced(ctx, f, []review{{user: g.User, groups: []string{g.Group()}}})
	if err == nil && len(pending) > 0 {
		fleet.Warn(f.Sink, fmt.Sprintf("%s did not answer, and will accept the kubeconfig once back", strings.Join(pending, ", ")))
	}
	return cmp.Or(err, ctx.Err())
}

// refreshDeclaration makes f know the control planes that have joined a cluster that was made by hand. Without an API
// server it keeps those that this machine knows.
func refreshDeclaration(ctx context.Context, f *fleet.Fleet) error {
	if f.LocalNode == "" {
		return nil
	}
	known := f.Cluster
	f.DeclareLocalControlPlanes()
	client, err := f.AnyAPI(ctx)
	if err == nil {
		_, err = declaration.Refresh(ctx, f, client)
	}
	if err == nil && f.DeclareLocalControlPlanes() == nil { // a thief can change the declaration
		err = fmt.Errorf("the cluster's declaration lacks the control plane %s", f.LocalNode)
	}
	if err != nil {
		f.Cluster = known
		fleet.Warn(f.Sink, "control planes that joined lately are not checked: "+err.Error())
	}
	self := f.DeclareLocalControlPlanes()
	if self == nil {
		return fmt.Errorf("%s is not a control plane of the cluster: run this on one", f.LocalNode)
	}
	return self.ReadOwner(ctx)
}
