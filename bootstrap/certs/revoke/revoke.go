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
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki/access"
)

// Result says what [Run] has done.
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

// Run changes the access list as r says, saves it in the state directory and on the control planes, and waits until
// the API servers enforce it. It takes no lock of the cluster. Open streams stay: see [RestartAPIServers].
//
// It returns an error, together with the result, if the change is stored and a later step fails: if no API server was seen
// to enforce the change, or if one that answers does not. A second call repeats the check. For the administrator it also revokes once more.
func Run(ctx context.Context, f *fleet.Fleet, r Request) (*Result, error) {
	if err := connect(ctx, f); err != nil {
		return nil, err
	}
	before := f.Certs.Access
	after, result, err := r.apply(before, f.Cluster, time.Now())
	if err != nil {
		return nil, err
	}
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

// Grant adds g to the cluster's access list, and waits until the API servers accept its certificate. It warns of
// control planes that do not answer. They accept the certificate once they are back.
func Grant(ctx context.Context, f *fleet.Fleet, g access.Grant) (err error) {
	if err := connect(ctx, f); err != nil {
		return err
	}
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

// RunAndRestart calls [Run] and then [RestartAPIServers]. Once the change is stored, no failure prevents the restart,
// because a thief's webhook can make the checks fail. The result is nil if nothing was stored.
func RunAndRestart(ctx context.Context, f *fleet.Fleet, r Request) (result *Result, restarted, left []string, err error) {
	result, failed := Run(ctx, f, r)
	if result == nil || ctx.Err() != nil {
		return result, nil, nil, failed
	}
	restarted, left, err = RestartAPIServers(ctx, f)
	return result, restarted, left, errors.Join(failed, err)
}
