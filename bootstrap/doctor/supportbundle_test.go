package doctor

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// A static pod of a host block, or a chart, can bring a sensitive value into an event or a log.
func TestBundleHidesSensitiveValues(t *testing.T) {
	const planted = `hunter"2`
	encoded := base64.StdEncoding.EncodeToString([]byte(planted))
	x := &Examination{sensitive: []string{planted}}
	x.Warnings.Items = []corev1.Event{{Message: "cannot log in with " + planted + " or " + encoded}}
	packed, err := x.BuildSupportBundle(t.Context(), "1")
	if err != nil {
		t.Fatal(err)
	}
	zipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(zipped)
	if err != nil || !bytes.Contains(text, []byte("cannot log in with [redacted] or [redacted]")) || bytes.Contains(text, []byte("hunter")) {
		t.Errorf("got %s, %v; want the event without the value", bytes.ReplaceAll(text, []byte{0}, nil), err)
	}
	if !bytes.Contains(text, []byte("may show values of the cluster's Secrets")) {
		t.Error("the bundle does not say that the Secrets could not be read")
	}
}
