package redact

import (
	"strings"
	"testing"
)

func TestText(t *testing.T) {
	f := New([]string{"known\"s3cr3t\n", "true"})
	for _, text := range []string{
		`a known"s3cr3t`, `{"a":"known\"s3cr3t"}`, "--password=s3cr3t", `"token": "a s3cr3t"`, "https://me:s3cr3t@proxy", "https://a/b?sig=s3cr3t",
		"Authorization: Bearer s3cr3t", "eyJhbGciOiJSUz.s3cr3t.x", "s3cr3t.0123456789abcdef", "-----BEGIN EC PRIVATE KEY-----\ns3cr3t",
		"Liveness probe failed: mysql -ps3cr3t", "/health?k=s3cr3t",
		"container &Container{Name:a,Env:[]EnvVar{EnvVar{Name:A,Value:s3cr3t", "  - name: A\n    value: s3cr3t",
	} {
		if got := f.Text(text); strings.Contains(got, "s3cr3t") {
			t.Errorf("%q became %q", text, got)
		}
	}
	const harmless = `secret "db" not found; --token-auth-file=/etc/a --profiling=true`
	if got := f.Text(harmless); got != harmless {
		t.Error(got)
	}
}
