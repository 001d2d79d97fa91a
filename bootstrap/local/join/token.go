package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Token describes a bootstrap token, without its secret.
type Token = kube.Token

// TicketOptions are the settings of [CreateToken].
type TicketOptions struct {
	Description  string
	Lifetime     time.Duration // 0 for no limit
	ControlPlane bool          // also upload the encrypted certificates that control planes need
}

// CreateToken creates a bootstrap token, waits until the cluster accepts it, and returns a [Ticket] with it. The first
// call opens the cluster for joining: it creates the declaration's ConfigMap and the other objects that joining needs.
// CreateToken refreshes f.Cluster, and fails during an unfinished restore.
func CreateToken(ctx context.Context, f *fleet.Fleet, o TicketOptions) (Ticket, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return Ticket{}, err
	}
	// A machine that joined during a restore would learn of control planes that are gone.
	if err := errors.Join(journal.GuardRestore(f), lock.GuardMachineLock(ctx, f)); err != nil {
		return Ticket{}, err
	}
	s, err := declaration.Refresh(ctx, f, client)
	if err != nil {
		return Ticket{}, err
	}
	in := &components.Input{Cluster: f.Cluster, Certs: f.Certs}
	objects, err := declaration.JoinObjects(in, s.Open && s.UpToDate)
	if err != nil {
		return Ticket{}, err
	}
	if err := client.DeleteRetired(ctx, components.InsecureObjects()); err != nil {
		return Ticket{}, fmt.Errorf("open the cluster for joining: %w", err)
	}
	if err := client.Apply(ctx, objects); err != nil {
		return Ticket{}, fmt.Errorf("open the cluster for joining: %w", err)
	}
	if s.Open && s.UpToDate { // this writes the approver's settings again, which repairs damaged ones
		if err := declaration.Change(ctx, client.Typed, func(*config.Cluster) error { return nil }); err != nil {
			return Ticket{}, err
		}
	}
	t := Ticket{Endpoint: in.Endpoint(), CAHash: f.Certs.CAHash(), TrustedBundles: f.TrustedBundles}
	if o.Lifetime > 0 {
		t.Expires = time.Now().Add(o.Lifetime)
	}
	if o.ControlPlane {
		if t.CertificateKey, err = uploadCertificates(ctx, f.Local, client, in); err != nil {
			return Ticket{}, err
		}
	}
	if t.Token, err = client.CreateToken(ctx, components.JoinersGroup, o.Description, t.Expires); err != nil {
		return Ticket{}, err
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return t, wait.Wait(ctx, event.Discard,
		wait.Condition{Name: "the token can be used", Test: func(ctx context.Context) error {
			return client.CheckTokenSigned(ctx, t.Token)
		}})
}

// IsOpen reports whether the cluster is open for joining, that is, whether its API has a declaration. It refreshes
// f.Cluster.
func IsOpen(ctx context.Context, f *fleet.Fleet) (bool, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return false, err
	}
	s, err := declaration.Refresh(ctx, f, client)
	return s.Open, err
}

// ListTokens lists the cluster's bootstrap tokens, without their secrets.
func ListTokens(ctx context.Context, f *fleet.Fleet) ([]Token, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return nil, err
	}
	return client.Tokens(ctx)
}

// DeleteToken deletes the bootstrap token with the given ID from the cluster.
func DeleteToken(ctx context.Context, f *fleet.Fleet, id string) error {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return err
	}
	return client.DeleteToken(ctx, id)
}
