package revoke

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/user"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// enforceTimeout is how long an API server may take to enforce a change. It needs about a second. If it cannot watch
// its files, it reads them once a minute.
const enforceTimeout = 75 * time.Second

// review is a certificate that the access list must deny, or must not deny.
type review struct {
	user   string
	groups []string
	denied bool
}

// waitEnforced waits until each API server that is ready enforces f.Certs.Access. It checks reviews and the TLS
// handshake. It returns the names of the control planes that do, and of the others. It is an error if no API
// server is ready, or if one that is does not enforce the list in time.
func waitEnforced(ctx context.Context, f *fleet.Fleet, reviews []review) (enforcing, pending []string, err error) {
	planes := f.ControlPlanes()
	done := make([]bool, len(planes))
	err = f.RunParallelStage("verify", planes, func(m *fleet.Machine, sink event.Sink) error {
		if m.Host == nil || m.CheckAPIReady(ctx) != nil {
			return ctx.Err()
		}
		within, cancel := context.WithTimeout(ctx, min(enforceTimeout, f.WaitTimeout()))
		defer cancel()
		err := wait.Wait(within, sink, wait.Condition{Name: "its API server enforces the access list", Node: m.Node.Name,
			Test: func(ctx context.Context) error {
				return errors.Join(checkClientCAs(ctx, f, m), checkReviews(ctx, m, reviews))
			}})
		if done[slices.Index(planes, m)] = err == nil; err != nil {
			return fmt.Errorf("%w. See journalctl -u %s there. If that service is missing, run slipway apply, "+
				"or upgrade Kubernetes on a cluster that was made by hand", err, layout.AccessService)
		}
		return nil
	})
	for i, m := range planes {
		if done[i] {
			enforcing = append(enforcing, m.Node.Name)
		} else {
			pending = append(pending, m.Node.Name)
		}
	}
	if err == nil && len(enforcing) == 0 {
		err = errors.New("the access list is stored, but no API server is ready to show that it holds: see slipway status")
	}
	return enforcing, pending, err
}

// checkReviews asks m's API server what it would answer to each certificate.
func checkReviews(ctx context.Context, m *fleet.Machine, reviews []review) error {
	client, err := m.API()
	if err != nil {
		return err
	}
	for _, r := range reviews {
		answer, err := client.Typed.AuthorizationV1().SubjectAccessReviews().Create(ctx, &authorizationv1.SubjectAccessReview{
			Spec: authorizationv1.SubjectAccessReviewSpec{
				User: r.user, Groups: append([]string{user.AllAuthenticated}, r.groups...),
				Extra:                 map[string]authorizationv1.ExtraValue{user.CredentialIDKey: {access.CertificateID}},
				NonResourceAttributes: &authorizationv1.NonResourceAttributes{Verb: "get", Path: "/version"},
			}}, metav1.CreateOptions{})
		switch {
		case err != nil:
			return err
		case r.denied && !answer.Status.Denied:
			return fmt.Errorf("it does not deny %s", r.user)
		case !r.denied && strings.Contains(answer.Status.Reason, access.Reason):
			return fmt.Errorf("it denies %s", r.user)
		}
	}
	return nil
}

// checkClientCAs returns an error unless m's API server names the CAs of the accepted grants in its TLS handshake, and
// none of a revoked one.
func checkClientCAs(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	conn, err := m.Host.Dial(ctx, "tcp", netip.AddrPortFrom(m.Node.Address, layout.APIServerPort).String())
	if err != nil {
		return err
	}
	defer conn.Close()
	var named [][]byte
	err = tls.Client(conn, &tls.Config{
		RootCAs: f.CertPool(pki.KubernetesCA), ServerName: m.Node.Address.String(), MinVersion: tls.VersionTLS12,
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			named = request.AcceptableCAs
			return new(tls.Certificate), nil
		},
	}).HandshakeContext(ctx)
	if err != nil {
		return err
	}
	isNamed := func(g access.Grant) bool {
		ca, err := x509.ParseCertificate(g.CA)
		return err == nil && slices.ContainsFunc(named, func(name []byte) bool { return slices.Equal(name, ca.RawSubject) })
	}
	for _, g := range f.Certs.Access.Grants {
		if g.IsRevoked() && isNamed(g) {
			return fmt.Errorf("it still accepts a kubeconfig of %s", g.User)
		}
	}
	for _, g := range f.Certs.Access.Accepted() {
		if g.Expires.After(time.Now()) && !isNamed(g) {
			return fmt.Errorf("it does not accept a kubeconfig of %s", g.User)
		}
	}
	return nil
}
