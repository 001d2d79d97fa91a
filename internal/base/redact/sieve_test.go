package redact

import (
	"crypto/rand"
	"encoding/base64"
	"testing"
)

func TestSieveKeepsOnlySecretsThatOccur(t *testing.T) {
	secrets := []string{"hunter2&co", "first line\nsecond \"line\"", "swordfish"}
	text := "hunter2%26co, then second \\\"line\\\" and " + base64.StdEncoding.EncodeToString([]byte("swordfish"))
	document := map[string]any{"status": []string{"said first line\nand more"}}
	sieve := NewSieve()
	sieve.AddText(text)
	if err := sieve.AddYAML(document); err != nil {
		t.Fatal(err)
	}
	for range 10_000 {
		secrets = append(secrets, rand.Text())
	}
	for _, secret := range secrets {
		sieve.AddSecret(secret)
	}
	if len(sieve.forms) != 4 {
		t.Errorf("it keeps %v, want the four forms that occur", sieve.forms)
	}
	all, sifted := New(secrets), sieve.Filter()
	if got, want := sifted.Text(text), all.Text(text); got != want || got == text {
		t.Errorf("got %q, want %q", got, want)
	}
	want, _ := all.YAML(document)
	if got, err := sifted.YAML(document); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
