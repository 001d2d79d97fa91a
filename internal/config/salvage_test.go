package config

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestFlawedSettingsAreLeftOut(t *testing.T) {
	whole, err := ReadStored("it", []byte(`cluster "a" {
  kubernetes = "`+kubeversion.Default()+`"
}
network {
  services = "10.2.0.0/16"
}
oidc "corp" {
  issuer     = "https://id.example.com"
  client_ids = ["kubernetes"]
}
component "kube-scheduler" {
  flags = { v = "2" }
}
node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
}
`), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	sound := string(Write(whole))
	same := func(*Cluster) {}
	for name, c := range map[string]struct {
		old, new string
		lacks    func(*Cluster) // nil if nothing can be used
	}{
		"an unknown attribute":          {"network {\n", "network {\n  hunter2 = 1\n", same},
		"an unknown block":              {"network {\n", "hunter2 {\n  a = 1\n\n  b {\n  }\n}\nnetwork {\n", same},
		"a call in a map":               {"  flags = {\n", "  flags = {\n    hunter2 = upper(\"a\")\n", func(c *Cluster) { c.Flags = nil }},
		"a call":                        {`["kubernetes"]`, `[file("hunter2")]`, func(c *Cluster) { c.OIDC = nil }},
		"a required attribute":          {"https://id.example.com", "hunter2", func(c *Cluster) { c.OIDC = nil }},
		"a syntax error":                {"etcd {\n", "etcd {\n  hunter2 = = 1\n", same},
		"the range of Services":         {"10.2.0.0/16", "hunter2", nil},
		"the head of the network":       {"network {", "hunter2 {", nil},
		"the only control plane":        {`address = "10.0.0.1"`, `address = "hunter2"`, nil},
		"no declaration at all":         {sound, "{ hunter2", nil},
		"more than a ConfigMap holds":   {sound, sound + strings.Repeat("\n", maxStored), nil},
		"brackets that would not parse": {sound, "a = " + strings.Repeat("[", 100_000), nil},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := OpenStored("it", []byte(strings.Replace(sound, c.old, c.new, 1)), LoadOptions{})
			flaw, ok := errors.AsType[*FlawError](err)
			if !ok {
				t.Fatalf("got %v, want a flaw", err)
			}
			if strings.Contains(flaw.Warning(), "hunter2") {
				t.Errorf("the warning quotes the text: %s", flaw.Warning())
			}
			if (flaw.Rest != nil) != (c.lacks != nil) {
				t.Fatalf("something is left: got %t, want %t: %s", flaw.Rest != nil, c.lacks != nil, flaw.Warning())
			}
			if c.lacks == nil {
				return
			}
			want := *whole
			c.lacks(&want)
			if diff := cmp.Diff(string(Write(&want)), string(Write(flaw.Rest))); diff != "" {
				t.Errorf("the rest (-want +got):\n%s", diff)
			}
		})
	}
}
