package store_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/backup/store/storetest"
)

// A quirk answers a request as some provider does, or returns false and leaves it to the real server.
type quirk func(w http.ResponseWriter, r *http.Request, next http.Handler) bool

// behind returns the store of a real server, with quirks in front of it.
func behind(t *testing.T, server storetest.Server, quirks ...quirk) store.Store {
	t.Helper()
	next := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.Endpoint})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, q := range quirks {
			if q(w, r, next) {
				return
			}
		}
		next.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	server.Endpoint = front.Listener.Addr().String()
	return open(t, &server)
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code, more string) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code>%s</Error>", code, more)
}

// refusing returns a quirk that refuses the requests for which is reports true.
func refusing(status int, code string, is func(*http.Request) bool) quirk {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if is(r) {
			refuse(w, r, status, code, "")
		}
		return is(r)
	}
}

func isConditional(r *http.Request) bool { return r.Header.Get("If-None-Match") != "" }
func isListing(r *http.Request) bool     { return r.URL.Query().Has("prefix") }

// hidesMissingKeys answers as AWS does if the right to list is missing, or is limited to a prefix.
func hidesMissingKeys(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
	if r.Method != http.MethodHead && r.Method != http.MethodGet {
		return false
	}
	answer := httptest.NewRecorder()
	next.ServeHTTP(answer, r)
	if answer.Code == http.StatusNotFound {
		refuse(w, r, http.StatusForbidden, "AccessDenied", "")
	}
	return answer.Code == http.StatusNotFound
}

var (
	noConditions = refusing(http.StatusNotImplemented, "NotImplemented", isConditional)
	noListing    = refusing(http.StatusForbidden, "AccessDenied", isListing)
)

func fileOf(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestS3Providers(t *testing.T) {
	server := *storetest.Serve(t)
	isHead := func(r *http.Request) bool { return r.Method == http.MethodHead }
	isExtra := func(r *http.Request) bool {
		return strings.Contains(strings.ToLower(fmt.Sprint(r.Header)), "x-amz-checksum") ||
			strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") ||
			r.URL.Query().Has("location")
	}
	server.Region = ""
	places := 0
	for name, quirks := range map[string][]quirk{
		"no conditions":      {noConditions},
		"no conditions, 400": {refusing(http.StatusBadRequest, "InvalidArgument", isConditional)},
		"hides missing keys": {hidesMissingKeys},
		"neither":            {noConditions, refusing(http.StatusForbidden, "AccessDenied", isHead)},
		"no extras":          {refusing(http.StatusNotImplemented, "NotImplemented", isExtra)},
	} {
		t.Run(name, func(t *testing.T) {
			storetest.Run(t, func(t *testing.T) store.Store {
				places++
				server.Prefix = fmt.Sprint(places)
				return behind(t, server, quirks...)
			})
		})
	}
}

// TestS3WithoutListing: only the condition can then keep an upload from replacing a backup.
func TestS3WithoutListing(t *testing.T) {
	server, path := *storetest.Serve(t), fileOf(t, "x")
	if err := store.PutVerified(t.Context(), behind(t, server, noListing, hidesMissingKeys), "a", path); err != nil {
		t.Errorf("with conditions: %v", err)
	}
	err := behind(t, server, noListing, hidesMissingKeys, noConditions).Put(t.Context(), "b", path)
	if err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("without conditions: got %v, want the refusal of the listing", err)
	}
}

// TestS3KeepsWhatArrivesMeanwhile: another writer takes the name during the upload that the store then refuses.
func TestS3KeepsWhatArrivesMeanwhile(t *testing.T) {
	server := storetest.Serve(t)
	direct, theirs := open(t, server), fileOf(t, "theirs")
	other := func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if isConditional(r) {
			if err := direct.Put(r.Context(), "a", theirs); err != nil {
				t.Error(err)
			}
		}
		return false
	}
	if err := store.PutVerified(t.Context(), behind(t, *server, other, noConditions), "a", fileOf(t, "ours")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want %v", err, fs.ErrExist)
	}
	if got, err := os.ReadFile(filepath.Join(server.Folder, server.Name, "a")); string(got) != "theirs" {
		t.Errorf("the store has %q (%v), want theirs", got, err)
	}
}

// TestS3LosesAnAnswer: the repeated upload meets the first one.
func TestS3LosesAnAnswer(t *testing.T) {
	var lost atomic.Bool
	loses := func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if r.Method != http.MethodPut || lost.Swap(true) {
			return false
		}
		next.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusBadGateway)
		return true
	}
	if err := store.PutVerified(t.Context(), behind(t, *storetest.Serve(t), loses), "a", fileOf(t, "x")); err != nil {
		t.Error(err)
	}
}

func TestS3NamesItsReason(t *testing.T) {
	server := *storetest.Serve(t)
	wrong := server
	wrong.Credentials = fileOf(t, "[default]\naws_access_key_id = tester\naws_secret_access_key = hunter2\n")
	echo := func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		refuse(w, r, http.StatusForbidden, "AccountProblem", "<Message>hunter2\n"+strings.Repeat("x", 9000)+"</Message>")
		return true
	}
	for want, s := range map[string]store.Store{"SignatureDoesNotMatch": open(t, &wrong), "AccountProblem": behind(t, wrong, echo)} {
		_, listErr := s.List(t.Context())
		_, readErr := s.Read(t.Context(), "a", 0, -1)
		for _, err := range []error{s.Put(t.Context(), "a", wrong.Credentials), s.Delete(t.Context(), "a"), listErr, readErr} {
			text := fmt.Sprint(err)
			if !strings.Contains(text, want) || strings.Contains(text, "hunter2") || strings.Contains(text, "\n") || len(text) > 1500 {
				t.Errorf("got %.300q, want %s in one short line without the secret", text, want)
			}
		}
	}
}

// TestS3FollowsTheRegion: a region that the user has named stays.
func TestS3FollowsTheRegion(t *testing.T) {
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.Contains(r.Header.Get("Authorization"), "/fr-par/s3/"):
			refuse(w, r, http.StatusBadRequest, "AuthorizationHeaderMalformed", "<Region>fr-par</Region>")
		case r.Method == http.MethodHead:
			w.WriteHeader(http.StatusNotFound)
		case isListing(r):
			fmt.Fprint(w, "<ListBucketResult/>")
		}
	}))
	defer front.Close()
	for region, works := range map[string]bool{"": true, "fr-par": true, "nl-ams": false} {
		s := open(t, &storetest.Server{
			Bucket:      store.Bucket{Endpoint: front.Listener.Addr().String(), Name: "archives", Region: region, Insecure: true},
			Credentials: credentials(t),
		})
		err := s.Put(t.Context(), "a", fileOf(t, "x"))
		if (works && err != nil) || (!works && !strings.Contains(fmt.Sprint(err), "fr-par")) {
			t.Errorf("region %q: got %v; want success (%t), or else the store's region", region, err, works)
		}
	}
}
