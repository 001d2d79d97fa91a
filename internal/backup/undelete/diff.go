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

// Redactor renders objects for display, and replaces the values of Secrets with keyed hashes. The key is random, so
// guesses cannot be tested against the hashes. A nil value renders Secrets unredacted.
type Redactor struct{ key []byte }

// NewRedactor returns a [Redactor] with a new random key.
func NewRedactor() *Redactor { return &Redactor{[]byte(rand.Text())} }

// Redact returns a copy of o without managedFields. In a Secret, hashes replace the values of data and annotations.
func (h *Redactor) Redact(o *Object) map[string]any {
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

// YAML returns the result of [Redactor.Redact] as YAML.
func (h *Redactor) YAML(o *Object) string {
	text, err := yaml.Marshal(h.Redact(o))
	if err != nil {
		return "# " + err.Error()
	}
	return string(text)
}

// Diff returns the selected objects that were created, changed or deleted between before and after, sorted by ID. It
// omits objects that the cluster generates itself, and kinds that either side could not read.
func Diff(before, after *Set, sel Selection, secrets *Redactor) []plan.Object {
	out := []plan.Object{}
	for _, was := range before.all {
		switch is := after.byKey[was.key()]; {
		case !sel.has(was) || excluded(before, was) || after.unread[was.kind()] != "":
		case is == nil:
			out = append(out, plan.Object{ID: was.ID(), Action: node.Delete})
		case !same(declared(was), declared(is)):
			out = append(out, plan.Object{ID: was.ID(), Action: node.Update, Before: secrets.YAML(declared(was)), After: secrets.YAML(declared(is))})
		}
	}
	for _, is := range after.all {
		if sel.has(is) && !excluded(after, is) && before.byKey[is.key()] == nil && before.unread[is.kind()] == "" {
			out = append(out, plan.Object{ID: is.ID(), Action: node.Create})
		}
	}
	slices.SortFunc(out, func(a, b plan.Object) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
