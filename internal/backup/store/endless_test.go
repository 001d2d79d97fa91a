package store_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/backup/store/storetest"
)

// TestS3WithoutEnd: a listing that never ends, and an answer that is longer than what was asked for, take neither time nor memory for ever.
func TestS3WithoutEnd(t *testing.T) {
	store.LimitObjects(t, 2500)
	page := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".slipway") {
			w.Header().Set("Last-Modified", "Sun, 01 Mar 2026 12:00:00 GMT")
			for range 100 {
				fmt.Fprint(w, strings.Repeat("x", 1<<10))
			}
			return
		}
		page++
		w.Header().Set("Content-Type", "application/xml")
		fmt.Fprintf(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>%d</NextContinuationToken>", page)
		for i := range 1000 {
			fmt.Fprintf(w, "<Contents><Key>a%d-%d.slipway</Key><Size>1</Size><LastModified>2026-03-01T12:00:00.000Z</LastModified></Contents>", page, i)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	}))
	defer server.Close()
	s := open(t, &storetest.Server{
		Bucket:      store.Bucket{Endpoint: strings.TrimPrefix(server.URL, "http://"), Name: "archives", Region: "us-east-1", Insecure: true},
		Credentials: credentials(t),
	})
	if list, err := s.List(t.Context()); err == nil || !strings.Contains(err.Error(), "more than 2500 objects") {
		t.Errorf("%d entries, %v", len(list), err)
	}
	r, err := s.Read(t.Context(), "a.slipway", 0, 512)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if text, err := io.ReadAll(r); err != nil || len(text) != 512 {
		t.Errorf("%d bytes, %v", len(text), err)
	}
}
