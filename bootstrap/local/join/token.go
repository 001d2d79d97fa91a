package join

import (
	"context"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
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

// CreateToken returns the operation that creates a bootstrap token, and waits until the cluster accepts it. The first
// one opens the cluster for joining: it creates the declaration's ConfigMap and the other objects that joining needs.
func CreateToken(o TicketOptions) operation.Operation[*operation.Result[Ticket]] {
	return operation.Returning(operation.CreateToken, func(ctx context.Context, f *fleet.Fleet, p *operation.Result[Ticket]) error {
		client, err := fleet.ReachAPI(ctx, f)
		if err != nil {
			return err
		}
		p.Steps = step.New("token", "the cluster is opened for joining, and gets a token", func(ctx context.Context) (err error) {
			p.Value, err = createTicket(ctx, f, client, o)
			return err
		})
		return lock.GuardMachineLock(ctx, f) // another operator may be restoring the cluster
	})
}

// createTicket does the work of [CreateToken]. It refreshes f.Cluster.
func createTicket(ctx context.Context, f *fleet.Fleet, client *kube.Client, o TicketOptions) (Ticket, error) {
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

// DeleteTokens returns the operation that deletes the bootstrap tokens with the given IDs.
func DeleteTokens(ids []string) operation.Operation[*operation.Plan] {
	return operation.New(operation.DeleteToken, func(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
		client, err := fleet.ReachAPI(ctx, f)
		for _, id := range ids {
			p.Steps = append(p.Steps, step.New("token", "a token is deleted", func(ctx context.Context) error { return client.DeleteToken(ctx, id) })...)
		}
		return err
	})
}
