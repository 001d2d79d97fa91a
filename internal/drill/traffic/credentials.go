package traffic

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"gopkg.in/go-jose/go-jose.v2"
	"k8s.io/client-go/util/keyutil"
)

// TryCredentials sends one GET request for path with the certificate of a, if it has one, and with header. It reports
// whether the server accepts them. Only the status 401 and a TLS alert about the certificate count as a refusal. All
// other failures are errors, so a server that is down proves nothing.
func TryCredentials(ctx context.Context, a Access, path string, header http.Header) (accepted bool, err error) {
	transport, err := a.oneShotTransport()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.Server+path, nil)
	if err != nil {
		return false, err
	}
	maps.Copy(request.Header, header)
	answer, err := transport.RoundTrip(request)
	if err != nil {
		// crypto/tls does not export the alerts of a peer.
		if text := err.Error(); strings.Contains(text, "remote error: tls: unknown certificate authority") ||
			strings.Contains(text, "remote error: tls: bad certificate") {
			return false, nil
		}
		return false, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK && answer.StatusCode != http.StatusUnauthorized {
		return false, fmt.Errorf("the answer has the status %d", answer.StatusCode)
	}
	return answer.StatusCode == http.StatusOK, nil
}

// ResignToken returns the claims of a service account's token, signed with key, which is a private key in PEM. The
// result names no key, so an API server tries all that it accepts.
func ResignToken(token string, key []byte) (string, error) {
	parsed, err := jose.ParseSigned(token)
	if err != nil {
		return "", errors.New("the API server has issued a malformed token")
	}
	private, err := keyutil.ParsePrivateKeyPEM(key)
	if err != nil {
		return "", err
	}
	algorithm := jose.RS256
	if k, ok := private.(*ecdsa.PrivateKey); ok {
		algorithm = map[int]jose.SignatureAlgorithm{256: jose.ES256, 384: jose.ES384, 521: jose.ES512}[k.Params().BitSize]
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: private}, nil)
	if err != nil {
		return "", err
	}
	signed, err := signer.Sign(parsed.UnsafePayloadWithoutVerification())
	if err != nil {
		return "", err
	}
	return signed.CompactSerialize()
}
