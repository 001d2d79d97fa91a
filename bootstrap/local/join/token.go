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
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// How long tokens are valid.
const (
	TokenLifetime    = 24 * time.Hour   // unless --ttl says otherwise
	MinTokenLifetime = 10 * time.Second // the cluster needs some seconds to learn of a new token
)

// Token describes a bootstrap token, without its secret.
type Token = kube.Token

// Ticket is what a machine needs to join.
type Ticket struct {
	Token    string    `json:"token"`
	Expires  time.Time `json:"expires,omitzero"`
	Endpoint string    `json:"endpoint"`
	CAHash   string    `json:"caHash"`

	TrustedBundles []string `json:"trustedBundles,omitempty"` // as the operator has named them, never from the cluster

	CertificateKey string `json:"certificateKey,omitempty"` // good for two hours
}

// Command returns the slipway join command for this ticket, as several lines for a POSIX shell. The last line must not be indented.
// The secrets are in a here-document. A pipe from echo would put them into the arguments of a sudo that is written before the command.
func (t Ticket) Command() string {
	flags, secrets := "--token-file -", t.Token
	if t.CertificateKey != "" {
		flags += " --control-plane --certificate-key-file -"
		secrets += "\n" + t.CertificateKey
	}
	for _, name := range t.TrustedBundles {
		flags += " --trust-bundle=" + name
	}
	return fmt.Sprintf("slipway join %s --ca-hash %s %s <<EOF\n%s\nEOF", t.Endpoint, t.CAHash, flags, secrets)
}

// Worker is the ticket without the key that only control planes need.
func (t Ticket) Worker() Ticket {
	t.CertificateKey = ""
	return t
}

// TicketOptions says what a ticket is for.
type TicketOptions struct {
	Description  string
	Lifetime     time.Duration // 0 for no limit
	ControlPlane bool          // also offer the certificates that control planes need
}

// CreateToken creates a token and returns what a machine needs to join. The first one opens the cluster for joining.
func CreateToken(ctx context.Context, f *fleet.Fleet, wanted TicketOptions) (Ticket, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return Ticket{}, err
	}
	if err := errors.Join(journal.GuardRestore(f), lock.GuardKept(ctx, f)); err != nil { // a machine that joined now would learn of control planes that are gone
		return Ticket{}, err
	}
	s, err := declaration.Refresh(ctx, f, client)
	if err != nil {
		return Ticket{}, err
	}
	version := f.Cluster.Kubernetes
	if s.Upgrade != nil { // all control planes still have that image until the upgrade is finished
		version = s.Upgrade.From
	}
	// The bundle may be gone by now, and only the name of one image is needed.
	in := &components.Input{Cluster: f.Cluster, Certs: f.Certs, Payload: components.Payload{Images: map[string]node.Image{
		"kube": {Ref: bundle.ImageRef("kube", version)},
	}}}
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
	if s.Open && s.UpToDate { // it may be in an older form
		if err := declaration.Change(ctx, client.Typed, func(*config.Cluster) error { return nil }); err != nil {
			return Ticket{}, err
		}
	}
	t := Ticket{Endpoint: in.Endpoint(), CAHash: f.Certs.CAHash(), TrustedBundles: f.TrustedBundles}
	if wanted.Lifetime > 0 {
		t.Expires = time.Now().Add(wanted.Lifetime)
	}
	if wanted.ControlPlane {
		if t.CertificateKey, err = offerCertificates(ctx, client, in); err != nil {
			return Ticket{}, err
		}
	}
	if t.Token, err = client.CreateToken(ctx, components.JoinersGroup, wanted.Description, t.Expires); err != nil {
		return Ticket{}, err
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return t, wait.Wait(ctx, event.Discard, wait.Condition{Name: "the token can be used", Test: func(ctx context.Context) error {
		return client.CheckTokenSigned(ctx, t.Token)
	}})
}

// Opened reports whether the cluster is open for joining.
func Opened(ctx context.Context, f *fleet.Fleet) (bool, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return false, err
	}
	s, err := declaration.Refresh(ctx, f, client)
	return s.Open, err
}

// Tokens lists the bootstrap tokens.
func Tokens(ctx context.Context, f *fleet.Fleet) ([]Token, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return nil, err
	}
	return client.Tokens(ctx)
}

// DeleteToken deletes the token with that id.
func DeleteToken(ctx context.Context, f *fleet.Fleet, id string) error {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return err
	}
	return client.DeleteToken(ctx, id)
}
