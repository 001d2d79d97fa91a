package hclfile

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
)

// mark is a property of a value that HCL passes on to all that is computed from it.
type mark string

const (
	// sensitive values are never shown. Only [Section.SecretObject] and [Section.Secret] accept them.
	sensitive mark = "sensitive"
	// private values come from a file that not every user may read. Any attribute accepts them, because under a strict
	// umask all files are private.
	private mark = "private"
)

// IsPrivateFile reports whether the mode of the file at path keeps other users from reading it.
func IsPrivateFile(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Mode().Perm()&0o004 == 0
}

// markedFunc returns a function of one value, which do gets with its marks.
func markedFunc(do func(cty.Value) cty.Value) function.Function {
	value := anyValue("value")
	value.AllowMarked, value.AllowNull, value.AllowUnknown = true, true, true
	return function.New(&function.Spec{
		Params: []function.Parameter{value},
		Type:   func(args []cty.Value) (cty.Type, error) { return args[0].Type(), nil },
		Impl:   func(args []cty.Value, _ cty.Type) (cty.Value, error) { return do(args[0]), nil },
	})
}

// unmarked returns v without any mark. It is nonsensitive(value).
func unmarked(v cty.Value) cty.Value {
	v, _ = v.UnmarkDeep()
	return v
}

// markSensitive marks v, and notes its texts for [Reader.SensitiveTexts]. It is sensitive(value).
func (r *Reader) markSensitive(v cty.Value) cty.Value {
	v, r.metSensitive = v.Mark(sensitive), true
	r.noteSensitive(v)
	return v
}

func (r *Reader) noteSensitive(v cty.Value) {
	for _, text := range (Secrecy{v}).Texts() {
		r.sensitiveTexts[text] = true
	}
}

// SensitiveTexts returns the texts and numbers in the sensitive variables, and in the sensitive settings that were read.
func (r *Reader) SensitiveTexts() []string { return slices.Sorted(maps.Keys(r.sensitiveTexts)) }

// Secrecy tells which parts of a value must be kept secret.
type Secrecy struct{ marked cty.Value }

// Of returns the Secrecy of the entry key, which the map must have.
func (s Secrecy) Of(key string) Secrecy {
	entry, _ := hcl.Index(s.marked, cty.StringVal(key), nil)
	return Secrecy{entry}
}

// IsSensitive reports whether any part of the value is sensitive.
func (s Secrecy) IsSensitive() bool { return s.marked.HasMarkDeep(sensitive) }

// IsWhollySensitive reports whether the value is sensitive as a whole, so that even the keys of a map are.
func (s Secrecy) IsWhollySensitive() bool { return s.marked.HasMark(sensitive) }

// IsPrivate reports whether any part of the value was read from a file for which [IsPrivateFile] holds.
func (s Secrecy) IsPrivate() bool { return s.marked.HasMarkDeep(private) }

// Parts returns the parts of the value that are sensitive, without their marks.
func (s Secrecy) Parts() (parts []cty.Value) {
	for _, v := range cty.DeepValues(s.marked) {
		if v.HasMark(sensitive) && !v.IsNull() {
			parts = append(parts, unmarked(v))
		}
	}
	return parts
}

// Texts returns the texts and the numbers in the sensitive parts of the value.
func (s Secrecy) Texts() (texts []string) {
	for _, part := range s.Parts() {
		for _, v := range cty.DeepValues(part) {
			switch {
			case !v.IsKnown() || v.IsNull():
			case v.Type() == cty.String:
				texts = append(texts, v.AsString())
			case v.Type() == cty.Number:
				texts = append(texts, v.AsBigFloat().Text('f', -1))
			}
		}
	}
	return texts
}

// refuseSensitive reports that the attribute name has a sensitive value, which it cannot keep secret.
func (s Section) refuseSensitive(name string) {
	s.Errorf(s.At(name), Headline(fmt.Sprintf("Sensitive value in %q", name)),
		"%s cannot keep a secret: plans show it, and the cluster or its machines store it where others can read it. "+
			"A sensitive value can be the content of a file in a host block, or among the values of a chart. "+
			"If this one may be seen, write nonsensitive(…) around it.", name)
}

// refersToSensitive reports whether expr refers to a value with a sensitive part.
func refersToSensitive(expr hcl.Expression, s scope) bool {
	return slices.ContainsFunc(expr.Variables(), func(t hcl.Traversal) bool {
		for ; len(t) > 1; t = t[:len(t)-1] { // its last steps may be the mistake
			if v, diags := t.TraverseAbs(s.ctx); !diags.HasErrors() {
				return v.HasMarkDeep(sensitive)
			}
		}
		return s.ctx.Variables[t.RootName()].HasMarkDeep(sensitive)
	})
}

// withhold removes from a diagnostic of HCL or of a function all that may quote a value. Marks alone do not do that: a
// function quotes its arguments, and a loop shows its elements.
func withhold(d *hcl.Diagnostic) {
	d.Expression, d.EvalContext = nil, nil
	d.Detail = "The details are not shown, because they may quote a sensitive value."
}

// isAboutCall reports whether d tells only of the name of a function, or of the number of its arguments.
func isAboutCall(d *hcl.Diagnostic) bool {
	return d.Summary == "Call to unknown function" || strings.HasSuffix(d.Summary, " function arguments")
}

// conceal keeps the text at rng, in which a sensitive value may stand, out of all errors.
func (r *Reader) conceal(rng hcl.Range) {
	r.concealed = append(r.concealed, rng)
	shown := *r.files.byName[rng.Filename]
	shown.Bytes = bytes.Clone(shown.Bytes)
	star(rng.SliceBytes(shown.Bytes))
	r.files.add(rng.Filename, &shown)
}

// addSource keeps src, which gives values to variables, for the snippets in errors. If isSensitive, errors have none.
func (r *Reader) addSource(name string, src []byte, isSensitive bool) {
	if isSensitive {
		r.concealed = append(r.concealed, hcl.Range{Filename: name, End: hcl.Pos{Byte: math.MaxInt}})
		src = nil
	}
	r.files.add(name, &hcl.File{Bytes: src})
}

// isConcealed reports whether d is a diagnostic of HCL about a text in which a sensitive value may stand.
func (r *Reader) isConcealed(d *hcl.Diagnostic) bool {
	_, ours := d.Extra.(Headline)
	return !ours && slices.ContainsFunc(r.concealed, func(rng hcl.Range) bool {
		return rng.Filename == Subject(d).Filename && rng.ContainsOffset(Subject(d).Start.Byte)
	})
}
