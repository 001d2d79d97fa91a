package store

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/slipway/slipway/internal/backup/store/s3keys"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/base/textfile"
)

// Bucket is the location of archives in an object store, with the connection settings. It holds no secrets.
type Bucket struct {
	Endpoint string `json:"endpoint"` // host, or host:port
	Name     string `json:"bucket"`
	Prefix   string `json:"prefix,omitempty"`   // no leading or trailing slash
	Region   string `json:"region,omitempty"`   // "" for that in Endpoint's name, or the one that the store asks for
	Insecure bool   `json:"insecure,omitempty"` // plain HTTP
	CA       []byte `json:"ca,omitempty"`       // PEM; nil for the system's authorities
}

// ParseBucket parses s3://BUCKET or s3://BUCKET/PREFIX. ok is false if text does not begin with s3://.
func ParseBucket(text string) (b Bucket, ok bool, err error) {
	rest, ok := strings.CutPrefix(text, "s3://")
	if !ok {
		return b, false, nil
	}
	b.Name, b.Prefix, _ = strings.Cut(rest, "/")
	b.Prefix = strings.Trim(b.Prefix, "/")
	if b.Name == "" {
		return b, true, fmt.Errorf("%q names no bucket: expected s3://BUCKET/PREFIX", text)
	}
	return b, true, nil
}

// largestPut is S3's size limit for a single upload, which is atomic. Larger files use a multipart upload.
const largestPut = 5 << 30

// maxObjects limits how many objects under a prefix are listed. A test lowers it.
var maxObjects = 100_000

type s3 struct {
	Bucket
	keys      s3keys.Keys
	transport http.RoundTripper
	client    atomic.Pointer[minio.Client] // replaced when the store names its region
}

// S3 returns a [Store] for the bucket. source names a secret in the format of AWS's shared credentials: see [secret.Read].
// S3 does not contact the server.
//
// The client is minio-go, because the AWS SDK needs several times the code for the same few requests.
func S3(b Bucket, source string) (Store, error) {
	text, err := secret.Read(source)
	var keys s3keys.Keys
	if err == nil {
		keys, err = s3keys.Parse(text)
	}
	if err != nil {
		return nil, fmt.Errorf("credentials of %s: %s: %w", b.Path(""), source, err)
	}
	transport, err := minio.DefaultTransport(!b.Insecure)
	if err != nil {
		return nil, err
	}
	if b.CA != nil {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(textfile.SplitPEM(b.CA)) {
			return nil, errors.New("the authority of the object store: no certificate in PEM form")
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	s := &s3{Bucket: b, keys: keys, transport: transport}
	if err := s.signFor(cmp.Or(b.Region, regionOf(b.Endpoint))); err != nil {
		return nil, fmt.Errorf("object store %s: %w", b.Endpoint, err)
	}
	return s, nil
}

// regionalHost matches the endpoints that have their region in their name. Of its two groups, the first is AWS's.
var regionalHost = regexp.MustCompile(`(?:\bs3(?:[.-]fips|\.dualstack)*[.-]((?:[a-z]{2}|eusc)(?:-[a-z]+)+-\d+)\.(?:vpce\.)?(?:amazonaws\.(?:com|com\.cn|eu)|api\.aws)|` +
	`(?:^s3|\.objectstorage)\.([a-z0-9-]+)\.(?:backblazeb2\.com|wasabisys\.com|scw\.cloud|io\.cloud\.ovh\.net|oraclecloud\.com))\.?(?::\d+)?$`)

// regionOf returns the region in the name of an endpoint, or else the one that stores without regions accept.
func regionOf(endpoint string) string {
	if m := regionalHost.FindStringSubmatch(strings.ToLower(endpoint)); m != nil {
		return cmp.Or(m[1], m[2])
	}
	return "us-east-1"
}

// signFor makes later requests go to region. A client without one would ask for the bucket's location, which takes
// another right, and which some stores lack.
func (s *s3) signFor(region string) error {
	client, err := minio.New(s.Endpoint, &minio.Options{
		Creds:  credentials.NewStaticV4(s.keys.ID, s.keys.Secret, s.keys.Token),
		Secure: !s.Insecure, Transport: s.transport, Region: region, MaxRetries: 4,
	})
	if err == nil {
		s.client.Store(client)
	}
	return err
}

// do makes a request. If the user has named no region, and the store's refusal names one, do repeats it there.
func (s *s3) do(request func(*minio.Client) error) error {
	err := request(s.client.Load())
	answer := minio.ToErrorResponse(err)
	isElsewhere := answer.StatusCode == http.StatusMovedPermanently || answer.StatusCode == http.StatusTemporaryRedirect ||
		answer.StatusCode == http.StatusBadRequest
	if s.Region != "" || answer.Region == "" || !isElsewhere {
		return err
	}
	if err := s.signFor(answer.Region); err != nil {
		return err
	}
	return request(s.client.Load())
}

// Path returns the URL of an object, for display. With an empty name it returns that of the prefix.
func (b Bucket) Path(name string) string { return "s3://" + b.Name + "/" + b.key(name) }

func (b Bucket) key(name string) string {
	if b.Prefix == "" {
		return name
	}
	return b.Prefix + "/" + name
}

// Put looks before it writes, because some stores ignore the condition of an upload, and others refuse it. Without the
// right to look, the condition must do.
func (s *s3) Put(ctx context.Context, name, path string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if err := s.checkFree(ctx, name); err != nil && !isDenied(err) {
		return err
	}
	err := s.upload(ctx, name, path, true)
	if status := minio.ToErrorResponse(err).StatusCode; status == http.StatusNotImplemented || status == http.StatusBadRequest {
		if unsafe := s.checkFree(ctx, name); unsafe != nil {
			return fmt.Errorf("%w; an upload without a condition could replace a backup: %w", s.wrapError(name, err), unsafe)
		}
		err = s.upload(ctx, name, path, false)
	}
	return s.wrapError(name, err)
}

// checkFree returns nil only if the store has said that it has no such object.
func (s *s3) checkFree(ctx context.Context, name string) error {
	found, err := s.has(ctx, name)
	if found {
		return isThere(s, name)
	}
	return err
}

// has reports whether the store has the object. If HEAD is refused, the listing tells: AWS hides a missing key from those
// who may list only a prefix, and an answer to HEAD has no room for a reason.
func (s *s3) has(ctx context.Context, name string) (bool, error) {
	err := s.do(func(c *minio.Client) error {
		_, err := c.StatObject(ctx, s.Name, s.key(name), minio.StatObjectOptions{})
		return err
	})
	switch minio.ToErrorResponse(err).StatusCode {
	case 0: // it is there, or the store does not answer
		return err == nil, s.wrapError(name, err)
	case http.StatusNotFound:
		return false, nil
	}
	all, err := s.List(ctx)
	return slices.ContainsFunc(all, func(e Entry) bool { return e.Name == name }), err
}

// upload writes the file at path. With ifFree, it asks the store to refuse a name that it has.
func (s *s3) upload(ctx context.Context, name, path string, ifFree bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	how := minio.PutObjectOptions{
		ContentType:          "application/x-tar",
		DisableMultipart:     info.Size() <= largestPut,
		SendContentMd5:       true, // a bucket with object lock refuses uploads without a checksum
		DisableContentSha256: true, // signed chunks, which not every store reads
	}
	if ifFree {
		how.SetMatchETagExcept("*")
	}
	return s.do(func(c *minio.Client) error {
		_, err := c.PutObject(ctx, s.Name, s.key(name), io.NewSectionReader(f, 0, info.Size()), info.Size(), how)
		return err
	})
}

func (s *s3) List(ctx context.Context) (out []Entry, _ error) {
	prefix := s.key("")
	ctx, cancel := context.WithCancel(ctx) // ends the listing where it is left early
	defer cancel()
	err := s.do(func(c *minio.Client) error {
		out = nil
		seen := 0
		for o := range c.ListObjects(ctx, s.Name, minio.ListObjectsOptions{Prefix: prefix}) {
			if o.Err != nil {
				return o.Err
			}
			if seen++; seen > maxObjects {
				return fmt.Errorf("it holds more than %d objects: give backups a prefix of their own", maxObjects)
			}
			if name := strings.TrimPrefix(o.Key, prefix); validName(name) {
				out = append(out, Entry{name, o.Size, o.LastModified})
			}
		}
		return ctx.Err() // a listing that was cut off lacks objects
	})
	if err != nil {
		return nil, s.wrapError("", err)
	}
	slices.SortFunc(out, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

func (s *s3) Read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	var how minio.GetObjectOptions
	var err error
	switch {
	case length == 0:
		return http.NoBody, nil
	case length > 0:
		err = how.SetRange(offset, offset+length-1)
	case offset > 0:
		err = how.SetRange(offset, 0) // to the end
	}
	if err != nil {
		return nil, err
	}
	// Unlike GetObject, one request and its answer: GetObject makes its own when it is read.
	var body io.ReadCloser
	err = s.do(func(c *minio.Client) (err error) {
		body, _, _, err = minio.Core{Client: c}.GetObject(ctx, s.Name, s.key(name), how)
		return err
	})
	if isDenied(err) && s.checkFree(ctx, name) == nil {
		return nil, notThere(s, name)
	}
	if err != nil {
		return nil, s.wrapError(name, err)
	}
	if length < 0 {
		return body, nil
	}
	return struct { // no more than was asked for, whatever the server sends
		io.Reader
		io.Closer
	}{io.LimitReader(body, length), body}, nil
}

func (s *s3) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	// S3 deletes what is not there without a word.
	if found, err := s.has(ctx, name); !found {
		return cmp.Or(err, notThere(s, name))
	}
	return s.wrapError(name, s.do(func(c *minio.Client) error {
		return c.RemoveObject(ctx, s.Name, s.key(name), minio.RemoveObjectOptions{})
	}))
}

// isDenied reports whether a right is missing. A wrong key or signature has another code.
func isDenied(err error) bool {
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && answer.Code == minio.AccessDenied
}

// wrapError converts an S3 error into the errors that [Store] documents, with the store's own reason.
func (s *s3) wrapError(name string, err error) error {
	if err == nil {
		return nil
	}
	answer, isAnswer := errors.AsType[minio.ErrorResponse](err)
	if isAnswer {
		answer.Message = s.reason(answer)
		err = answer
	}
	switch {
	case name == "": // the bucket itself is no file
	case answer.StatusCode == http.StatusNotFound && answer.Code != minio.NoSuchBucket:
		return notThere(s, name)
	case answer.StatusCode == http.StatusPreconditionFailed:
		return isThere(s, name)
	case answer.StatusCode == http.StatusForbidden:
		err = fmt.Errorf("%w: %w", fs.ErrPermission, err)
	}
	return fmt.Errorf("object store %s: %s: %w", s.Endpoint, s.Path(name), err)
}

// reason returns what the store has said as one short line, without the secrets that it may repeat.
func (s *s3) reason(answer minio.ErrorResponse) string {
	text := answer.Code + ": " + answer.Error()
	if answer.Region != "" && answer.Region != s.Region {
		text += " (the store's region is " + answer.Region + ")"
	}
	for _, hidden := range []string{s.keys.Secret, s.keys.Token} {
		if hidden != "" {
			text = strings.ReplaceAll(text, hidden, "***")
		}
	}
	return sanitize.Line(text)
}
