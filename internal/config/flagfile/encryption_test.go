package flagfile

import (
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
)

// rulesOf parses the YAML of resources. TYPE/NAME stands for a provider whose secret is made from its name.
func rulesOf(t *testing.T, resources string) Rules {
	t.Helper()
	text := regexp.MustCompile(`\w+/\w+`).ReplaceAllStringFunc(resources, func(short string) string {
		kind, name, _ := strings.Cut(short, "/")
		if kind == "kms" {
			return fmt.Sprintf(`{kms: {apiVersion: v2, name: %s, endpoint: "unix:///run/kms/a"}}`, name)
		}
		return fmt.Sprintf("{%s: {keys: [{name: %.4s, secret: %s}]}}", kind, name, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32s", name)))
	})
	rules, err := ParseRules([]byte("resources: [" + text + "]"))
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

const ownRules = "{resources: [secrets], providers: [secretbox/key1, {identity: {}}]}"

// TestEveryChangeKeepsAllReadable goes from each configuration to each other, as apply does.
func TestEveryChangeKeepsAllReadable(t *testing.T) {
	own, files := rulesOf(t, ownRules), []string{
		"{resources: [secrets], providers: [aescbc/a]}",
		"{resources: [secrets], providers: [secretbox/key1other]}",
		"{resources: [secrets, configmaps], providers: [aesgcm/b, aescbc/a]}",
		"{resources: [configmaps], providers: [aescbc/c]}",
		"{resources: [secrets], providers: [{identity: {}}]}",
		"{resources: [events], providers: [{identity: {}}]}, {resources: ['*.apps'], providers: [aescbc/c]}, {resources: ['*.*'], providers: [aesgcm/d]}",
		"{resources: [secrets, configmaps], providers: [kms/vault]}",
		"{resources: ['*.*'], providers: [kms/vault]}",
	}
	resources := []string{"secrets", "configmaps", "events", "deployments.apps", "pods"}
	for _, first := range files {
		for _, second := range files {
			running, written := own, map[string][]provider{"secrets": {own[0].Providers[0]}}
			for _, file := range []string{first, second} {
				for stage, final := 1, false; !final; stage++ {
					wanted, err := rulesOf(t, file).Merge(own, []Rules{running})
					if err != nil || stage > 3 {
						t.Fatalf("from %s to %s: stage %d: %v", first, second, stage, err)
					}
					if len(wanted.DroppedKMS([]Rules{running})) > 0 {
						break
					}
					var next Rules
					next, final = wanted.Next([]Rules{running})
					text := encoded(t, next)
					if _, err := ParseRules([]byte(text)); err != nil || strings.Count(text, "name: vault") > 1 {
						t.Fatalf("an API server would refuse this: %v\n%s", err, text)
					}
					for _, r := range resources {
						writer := next.providers(r)[0]
						if !contains(running.providers(r), writer) || r == "secrets" && writer.Identity != nil {
							t.Fatalf("from %s to %s: stage %d writes %s with %s", first, second, stage, r, providerID(writer))
						}
						written[r] = append(written[r], writer)
						for _, p := range written[r] {
							if !contains(next.providers(r), p) {
								t.Fatalf("from %s to %s: stage %d cannot read %s of %s", first, second, stage, r, providerID(p))
							}
						}
					}
					running = next
					if again, err := rulesOf(t, file).Merge(own, []Rules{next}); final && (err != nil || encoded(t, again) != text) {
						t.Fatalf("from %s to %s: a second apply changes the configuration: %v", first, second, err)
					}
				}
			}
		}
	}
}

func encoded(t *testing.T, r Rules) string {
	t.Helper()
	text, err := r.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDroppedKMS(t *testing.T) {
	before := rulesOf(t, "{resources: [secrets, configmaps], providers: [kms/new, kms/old]}")
	for after, want := range map[string]map[string]bool{
		"{resources: ['*.*'], providers: [aescbc/a, kms/old, kms/new]}": {},
		"{resources: [secrets, configmaps], providers: [kms/new]}":      {"old": false},
		"{resources: [secrets], providers: [kms/new, kms/old]}":         {"old": false, "new": true},
	} {
		if got := rulesOf(t, after).DroppedKMS([]Rules{before}); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", after, got, want)
		}
	}
}

func TestAESCBCNameKeepsItsSecret(t *testing.T) {
	before := rulesOf(t, "{resources: [secrets], providers: [aescbc/key1a]}")
	_, err := rulesOf(t, "{resources: [secrets], providers: [aescbc/key1b]}").Merge(rulesOf(t, ownRules), []Rules{before})
	if err == nil || !strings.Contains(err.Error(), "a new name") {
		t.Errorf("got %v", err)
	}
}
