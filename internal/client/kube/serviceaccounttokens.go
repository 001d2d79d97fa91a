package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopkg.in/go-jose/go-jose.v2/jwt"
	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/keyutil"
)

// CheckTokens returns nil if the API server issues service account tokens under the name issuer, signs them with one of
// publicKeys (PEM), and accepts them. It requests one token, whose audience makes it useless as a credential.
// It returns [ErrUntested] if a policy refuses that request.
func (c *Client) CheckTokens(ctx context.Context, issuer string, publicKeys []byte) error {
	audiences := []string{statusName}
	issued, err := c.Typed.CoreV1().ServiceAccounts(metav1.NamespaceSystem).CreateToken(ctx, "default",
		&authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: audiences}}, metav1.CreateOptions{})
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return ErrUntested
	}
	if err != nil {
		return fmt.Errorf("request a token: %w", err)
	}
	if err := verifyToken(issued.Status.Token, issuer, publicKeys); err != nil {
		return err
	}
	review, err := c.Typed.AuthenticationV1().TokenReviews().Create(ctx, &authenticationv1.TokenReview{
		Spec: authenticationv1.TokenReviewSpec{Token: issued.Status.Token, Audiences: audiences},
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("review a token: %w", err)
	}
	if !review.Status.Authenticated {
		return fmt.Errorf("the API server rejects a token that the cluster's key has signed: %s", review.Status.Error)
	}
	return nil
}

func verifyToken(text, issuer string, publicKeys []byte) error {
	keys, err := keyutil.ParsePublicKeysPEM(publicKeys)
	if err != nil {
		return err
	}
	token, err := jwt.ParseSigned(text)
	if err != nil {
		return errors.New("the API server has issued a malformed token")
	}
	var claims jwt.Claims
	if !slices.ContainsFunc(keys, func(key any) bool { return token.Claims(key, &claims) == nil }) {
		return errors.New("the API server does not sign with the cluster's service account key")
	}
	if claims.Issuer != issuer {
		return fmt.Errorf("the API server names the issuer %q, expected %q", claims.Issuer, issuer)
	}
	return nil
}
