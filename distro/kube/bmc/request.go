package bmc

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// get decodes the resource at link. A field of another type than expected stays empty, as if the BMC had left it out.
func (b BMC) get(ctx context.Context, link string, into any) (etag string, err error) {
	text, etag, err := b.request(ctx, http.MethodGet, link, "", http.Header{})
	if err != nil {
		return "", err
	}
	if err := json.Unmarshal(text, into); err != nil && !errors.As(err, new(*json.UnmarshalTypeError)) {
		return "", err
	}
	return etag, nil
}

// post sends JSON to link, with the condition If-Match unless etag is "".
func (b BMC) post(ctx context.Context, link, body, etag string) error {
	header := http.Header{"Content-Type": {"application/json"}}
	if etag != "" {
		header.Set("If-Match", etag)
	}
	_, _, err := b.request(ctx, http.MethodPost, link, body, header)
	return err
}

// request returns the body of a successful answer. For any other answer, the error is a *refusal.
func (b BMC) request(ctx context.Context, method, link, body string, header http.Header) (text []byte, etag string, err error) {
	to, err := (&url.URL{Scheme: "https", Host: b.Address}).Parse(link)
	if err != nil {
		return nil, "", err
	}
	r, err := http.NewRequestWithContext(ctx, method, to.String(), strings.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	r.Header = header
	r.Header.Set("Accept", "application/json")
	r.SetBasicAuth(b.User, b.Password) // no session: a BMC has few, and one that a killed program leaves would stay
	answer, err := b.client().Do(r)
	if err != nil {
		return nil, "", err
	}
	defer answer.Body.Close()
	text, err = io.ReadAll(answer.Body)
	if answer.StatusCode >= http.StatusMultipleChoices {
		// The message may repeat the login. Backquotes would mark a command.
		login := strings.TrimPrefix(r.Header.Get("Authorization"), "Basic ")
		harmless := strings.NewReplacer(login, "***", cmp.Or(b.Password, login), "***", "`", "'")
		return nil, "", &refusal{answer.StatusCode, harmless.Replace(messageOf(text))}
	}
	return text, answer.Header.Get("ETag"), err
}

// refusal is an answer that reports no success.
type refusal struct {
	status  int
	message string // the BMC's own; "" if it has none
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("the BMC answers with HTTP status %d", r.status)
	if r.status == http.StatusUnauthorized {
		text = "the BMC refuses the user or the password"
	}
	if r.message == "" {
		return text
	}
	return fmt.Sprintf("%s: %.300q", text, r.message)
}

func hasStatus(err error, statuses ...int) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && slices.Contains(statuses, r.status)
}

// messageOf returns the most specific text in a Redfish error, or "" if body is none.
func messageOf(body []byte) string {
	var answer struct {
		Error struct {
			Code, Message string
			Details       []struct{ Message, MessageID string } `json:"@Message.ExtendedInfo"`
		}
	}
	_ = json.Unmarshal(body, &answer) // what can be decoded is shown
	var details []string
	for _, d := range answer.Error.Details {
		details = append(details, cmp.Or(d.Message, d.MessageID))
	}
	return cmp.Or(strings.TrimSpace(strings.Join(details, " ")), answer.Error.Message, answer.Error.Code)
}

const maxAnswer = 1 << 20

// client talks to this BMC alone, without a proxy. It trusts only b's CA or fingerprint.
func (b BMC) client() *http.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM([]byte(b.CA))
	if b.Fingerprint != "" {
		// Certificates from the factory name no address, so the usual check cannot pass. This one replaces it.
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if Fingerprint(s.PeerCertificates[0]) != b.Fingerprint {
				return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: errors.New("it is not the declared one")}
			}
			return nil
		}
	}
	return &http.Client{CheckRedirect: keepMethod, Transport: confined{b.Address, &http.Transport{
		DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext, TLSClientConfig: config, TLSHandshakeTimeout: timeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer,
	}}}
}

const maxRedirects = 5

// keepMethod ends a redirect that would turn an action into a GET, which succeeds and switches nothing.
func keepMethod(next *http.Request, earlier []*http.Request) error {
	if next.Method != earlier[0].Method || len(earlier) > maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

// Fingerprint identifies a certificate: "sha256:" and 64 hexadecimal digits.
func Fingerprint(c *x509.Certificate) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(c.Raw)) }

// confined keeps links and redirects from leading the password elsewhere, and bounds answers.
type confined struct {
	address string
	next    http.RoundTripper
}

func (c confined) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" || strings.TrimSuffix(r.URL.Host, ":443") != strings.TrimSuffix(c.address, ":443") {
		return nil, &Error{BadAnswer, "the BMC refers to another address"}
	}
	answer, err := c.next.RoundTrip(r)
	if err == nil {
		answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	}
	return answer, err
}
