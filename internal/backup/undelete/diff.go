package undelete

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Hasher shows the values of Secrets as hashes. Its key is random, so nobody can test guesses against them. A nil Hasher shows the values.
type Hasher struct{ key []byte }

// NewHasher makes one with a new key.
func NewHasher() *Hasher { return &Hasher{[]byte(rand.Text())} }

// Show is a copy of o for readers.
func (h *Hasher) Show(o *Object) map[string]any {
	o = o.copy()
	drop(o.table("metadata"), "managedFields")
	if h == nil || o.kind() != "Secret" {
		return o.Object
	}
	for _, values := range []map[string]any{o.table("data"), o.table("metadata", "annotations")} { // kubectl and others keep copies there
		for name, value := range values {
			sum := hmac.New(sha256.New, h.key)
			fmt.Fprint(sum, value)
			values[name] = fmt.Sprintf("(hash %x)", sum.Sum(nil)[:6])
		}
	}
	return o.Object
}

// YAML is Show as text.
func (h *Hasher) YAML(o *Object) string {
	text, err := yaml.Marshal(h.Show(o))
	if err != nil {
		return "# " + err.Error()
	}
	return string(text)
}

// Diff lists what people and their tools have changed. It leaves out what an undelete does, and kinds that one side could not read.
func Diff(before, after *Set, sel Selection, secrets *Hasher) []plan.Object {
	out := []plan.Object{}
	for _, was := range before.all {
		switch is := after.byKey[was.key()]; {
		case !sel.has(was) || leftOut(before, was) || after.unread[was.kind()] != "":
		case is == nil:
			out = append(out, plan.Object{ID: was.ID(), Action: node.Delete})
		case !same(declared(was), declared(is)):
			out = append(out, plan.Object{ID: was.ID(), Action: node.Update, Before: secrets.YAML(declared(was)), After: secrets.YAML(declared(is))})
		}
	}
	for _, is := range after.all {
		if sel.has(is) && !leftOut(after, is) && before.byKey[is.key()] == nil && before.unread[is.kind()] == "" {
			out = append(out, plan.Object{ID: is.ID(), Action: node.Create})
		}
	}
	slices.SortFunc(out, func(a, b plan.Object) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
