package diagnose_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/diagnose/diagnosetest"
)

// variant is a case of testdata/variants.yaml, which explains the fields.
type variant struct {
	Name, From, Explain string
	Patch               json.RawMessage
	First, Effect, Stop string
}

// settled makes a recording's objects old enough for all checks.
const settled = `{
	"Nodes":    {"items": {"*": {"metadata": {"creationTimestamp": "NOW-1h"}}}},
	"Pods":     {"items": {"*": {"metadata": {"creationTimestamp": "NOW-1h"}},
		"local-path-provisioner-*": {"status": {"conditions": {"Ready": {"status": "True"}}}}}},
	"Services": {"items": {"*": {"metadata": {"creationTimestamp": "NOW-1h"}}}}
}`

// TestVariants checks recordings with small changes. It covers the checks that no recorded fault reaches, and the explanations of objects.
func TestVariants(t *testing.T) {
	text, err := os.ReadFile("testdata/variants.yaml")
	must(t, err)
	var variants []variant
	must(t, yaml.UnmarshalStrict(text, &variants))
	all := readRecordings(t)
	healthy := patch(t, decode(t, all["healthy"]), settled)
	var got strings.Builder
	for _, v := range variants {
		t.Run(v.Name, func(t *testing.T) {
			document := healthy
			if v.From != "" {
				document = decode(t, all[v.From])
			}
			text, err := json.Marshal(patch(t, document, cmp.Or(string(v.Patch), "{}")))
			must(t, err)
			e, err := diagnosetest.Unmarshal(text)
			must(t, err)
			d, err := diagnose.Explain(e, parseObject(e, v.Explain))
			must(t, err)
			section := describe(v.Name, d)
			got.WriteString(section)

			var first, effects, stop string
			if len(d.Findings) > 0 {
				f := d.Findings[0]
				first, effects = severity(f)+" "+headline(f), strings.Join(f.Consequences, "\n")
			}
			if n := len(d.Path); n > 0 && d.Path[n-1].Failed != "" {
				stop = d.Path[n-1].Name
			}
			if !matches(v.First, first) || !matches(v.Effect, effects) || stop != v.Stop {
				t.Errorf("want the first finding %q with the effect %q, and the failed step %q; got%s", v.First, v.Effect, v.Stop, section)
			}
		})
	}
	if strings.Count(got.String(), "\n== ") == len(variants) { // -run may select only some
		compareGolden(t, "testdata/variants.golden", got.String())
	}
}

// matches reports whether text contains the pattern. The empty pattern matches only the empty text.
func matches(pattern, text string) bool {
	return regexp.MustCompile(cmp.Or(pattern, "^$")).MatchString(text)
}

// parseObject reads "KIND [NAMESPACE/]NAME". A pod's name may lack its generated suffix.
func parseObject(e *diagnose.Evidence, text string) (o diagnose.Object) {
	o.Kind, o.Name, _ = strings.Cut(text, " ")
	if namespace, name, ok := strings.Cut(o.Name, "/"); ok {
		o.Namespace, o.Name = namespace, name
	}
	for _, p := range e.Pods.Items {
		if o.Kind == "pod" && p.Namespace == o.Namespace && strings.HasPrefix(p.Name, o.Name) {
			o.Name = p.Name
			break
		}
	}
	return o
}

// patch returns a recording with changes, in which a string such as "NOW-5m" is a time relative to that of the recording.
func patch(t *testing.T, document any, changes string) any {
	t.Helper()
	now, err := time.Parse(time.RFC3339, fmt.Sprint(document.(map[string]any)["Now"]))
	must(t, err)
	changes = regexp.MustCompile(`NOW[+-]\w+`).ReplaceAllStringFunc(changes, func(s string) string {
		offset, err := time.ParseDuration(strings.TrimPrefix(s, "NOW"))
		must(t, err)
		return now.Add(offset).Format("2006-01-02T15:04:05.000000Z07:00")
	})
	return merge(t, document, decode(t, []byte(changes)))
}

// merge applies a JSON merge patch to a copy of old. An object applied to a list changes the items that its keys name.
func merge(t *testing.T, old, change any) any {
	t.Helper()
	fields, ok := change.(map[string]any)
	if !ok {
		return change
	}
	list, ok := old.([]any)
	if !ok {
		object, _ := old.(map[string]any)
		merged := map[string]any{}
		maps.Copy(merged, object)
		for key, value := range fields {
			merged[key] = merge(t, object[key], value)
		}
		return merged
	}
	list = slices.Clone(list)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if key == "+" {
			list = append(list, fields[key])
			continue
		}
		prefix, wildcard := strings.CutSuffix(key, "*")
		found := false
		for i, item := range list {
			if name := nameOf(item); name == key || wildcard && strings.HasPrefix(name, prefix) {
				list[i], found = merge(t, item, fields[key]), true
			}
		}
		if !found {
			t.Fatalf("the patch names the item %q, which the recording does not have", key)
		}
	}
	return slices.DeleteFunc(list, func(item any) bool { return item == nil })
}

// nameOf returns the name of an item of a list, or "" if it has none.
func nameOf(item any) string {
	object, _ := item.(map[string]any)
	for _, key := range []string{"metadata", "Metadata", "name", "Name", "type"} {
		switch v := object[key].(type) {
		case string:
			return v
		case map[string]any:
			return nameOf(v)
		}
	}
	return ""
}

func TestExplainUnknownObject(t *testing.T) {
	e := readRecordings(t).evidence(t, "healthy")
	for _, name := range []string{"pod shop/absent", "pvc shop/web", "service default/web", "node w-9"} {
		o := parseObject(e, name)
		_, err := diagnose.Explain(e, o)
		if err == nil || err.Error() != "there is no "+name || exit.Code(err) != exit.Input || !strings.Contains(exit.Remedy(err), "get "+o.Kind) {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}

// TestDials checks that a declared port is tried only for the Service that is explained.
func TestDials(t *testing.T) {
	e := readRecordings(t).evidence(t, "healthy")
	web := diagnose.Object{Kind: "service", Namespace: "shop", Name: "web"}
	var want []diagnose.Dial
	for i, s := range e.Services.Items {
		if s.Name != web.Name {
			continue
		}
		for _, m := range e.Machines {
			want = append(want, diagnose.Dial{From: m.Name, To: s.Spec.ClusterIP + ":80"})
		}
		e.Services.Items = e.Services.Items[i : i+1]
	}
	for _, p := range slices.Backward(e.Pods.Items) {
		if p.Namespace == web.Namespace {
			want = append(want, diagnose.Dial{From: p.Spec.NodeName, To: p.Status.PodIP + ":8080"})
		}
	}
	if got := diagnose.DialsToTry(e, web); !slices.Equal(got, want) {
		t.Errorf("the explained Service: got %v, want %v", got, want)
	}
	if got := diagnose.DialsToTry(e, diagnose.Object{}); len(got) > 0 {
		t.Errorf("a declared port: got %v, want none", got)
	}
	e.Services.Items[0].Spec.Ports[0].TargetPort.IntVal = 8000
	if got := diagnose.DialsToTry(e, diagnose.Object{}); len(got) != 1 || !strings.HasSuffix(got[0].To, ":8000") {
		t.Errorf("an undeclared port: got %v, want that port of one pod", got)
	}
}
