package hclfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/gocty"
	ctyjson "github.com/zclconf/go-cty/cty/json"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/base/textfile"
)

// Section reads the attributes of one [Block]. Its methods return ok = false for an attribute that is absent, null or
// invalid, and record an error for an invalid one.
type Section struct {
	*Reader
	Block *Block // nil when the file has no such block: everything is absent
	scope scope
}

// Section returns the Section that reads block b. each holds the values of each.key and each.value, and is nil outside
// of for_each.
func (r *Reader) Section(b *Block, each map[string]cty.Value) Section {
	s := Section{r, b, r.scope(each, r.dirOf(b.DefRange))}
	s.scope.forEach = s.At("for_each")
	return s
}

// Sub returns the Section of the child block called name. If there is no such block, the result's Block is nil and all
// its attributes are absent.
func (s Section) Sub(name string) Section {
	if s.Block == nil {
		return s
	}
	return s.Of(s.Block.Only(name))
}

// Of returns the Section of the child block b, with the same variables in scope as s.
func (s Section) Of(b *Block) Section {
	if b != nil && s.dirOf(b.DefRange) != s.scope.dir { // a block at the top of another file
		return s.Section(b, nil)
	}
	return Section{s.Reader, b, s.scope}
}

// Dir returns the absolute path of the directory of the file that has the block.
func (s Section) Dir() string { return s.scope.dir }

// Has reports whether the block sets the attribute name, even to null.
func (s Section) Has(name string) bool { return s.Block != nil && s.Block.attrs[name] != nil }

// At returns the source range of the value of the attribute name, or of the block's header if it is not set.
func (s Section) At(name string) hcl.Range {
	if s.Has(name) {
		return s.Block.attrs[name].Expr.Range()
	}
	return s.Head()
}

// Head returns the source range of the block's header, or the zero Range if the block is absent.
func (s Section) Head() hcl.Range {
	if s.Block == nil {
		return hcl.Range{}
	}
	return s.Block.DefRange
}

// Attributes returns the names of all attributes in the block's schema. The block must be present.
func (s Section) Attributes() []string { return s.Block.typ.AttributeNames() }

// NameAt returns the source range of the attribute's name. It panics if the block does not set the attribute.
func (s Section) NameAt(name string) hcl.Range { return s.Block.attrs[name].NameRange }

// IsNull reports whether the attribute name is set and evaluates to null.
func (s Section) IsNull(name string) bool {
	if !s.Has(name) {
		return false
	}
	v, diags := s.Block.attrs[name].Expr.Value(s.scope.ctx)
	return !diags.HasErrors() && v.IsNull()
}

// Value evaluates the attribute name, and converts it to the type in the schema. It refuses a sensitive value.
func (s Section) Value(name string) (cty.Value, bool) {
	v, ok := s.marked(name)
	if ok && v.HasMarkDeep(sensitive) {
		s.refuseSensitive(name)
		ok = false
	}
	if !ok {
		return cty.NilVal, false
	}
	return unmarked(v), true
}

// Collection is like [Section.Value], but the elements of a map may be sensitive, and stay so.
func (s Section) Collection(name string) (cty.Value, bool) {
	v, ok := s.marked(name)
	if ok && v.HasMark(sensitive) {
		s.refuseSensitive(name)
		return cty.NilVal, false
	}
	v, _ = v.Unmark()
	return v, ok
}

// marked is [Section.Value] with the marks of the value.
func (s Section) marked(name string) (cty.Value, bool) {
	if !s.Has(name) {
		return cty.NilVal, false
	}
	expr := s.Block.attrs[name].Expr
	v, ok := s.eval(expr, s.scope)
	if !ok {
		return cty.NilVal, false
	}
	want, _ := s.Block.typ.Attribute(name)
	if v.IsNull() {
		if want.Required {
			s.Errorf(expr.Range(), Headline(fmt.Sprintf("Missing attribute %q", name)), "A %s block must set %s, and here it is null.", s.Block.typ.Name, name)
		}
		return cty.NilVal, false
	}
	if want.Type == cty.NilType {
		return v, true
	}
	got := v.Type()
	if want.OrList && (got.IsTupleType() || got.IsListType()) {
		want.Type = cty.List(want.Type)
	}
	v, err := convert.Convert(v, want.Type)
	if err != nil {
		s.Errorf(expr.Range(), Headline(fmt.Sprintf("Wrong type for %q", name)), "It must be %s, and this is %s.", describe(want.Type), DescribeType(got))
		return cty.NilVal, false
	}
	return v, true
}

func describe(t cty.Type) string {
	switch {
	case t == cty.String:
		return `a text, such as "…"`
	case t == cty.Number:
		return "a number"
	case t == cty.Bool:
		return "true or false"
	case t.IsListType():
		return `a list of texts, such as ["…", "…"]`
	case t.IsMapType():
		return "a map of texts, such as { key = \"…\" }"
	}
	return t.FriendlyName()
}

// DescribeType describes type t for an error message, such as "a number" or "a list".
func DescribeType(t cty.Type) string {
	switch {
	case t == cty.String:
		return "a text"
	case t == cty.Number:
		return "a number"
	case t == cty.Bool:
		return "true or false"
	case t.IsTupleType() || t.IsListType():
		return "a list"
	case t.IsSetType():
		return "a set of something else"
	case t.IsObjectType() || t.IsMapType():
		return "a map, or one with other values"
	}
	return t.FriendlyName()
}

// EndSentence returns text with a full stop appended, unless it ends in "." or "?".
func EndSentence(text string) string {
	if strings.HasSuffix(text, ".") || strings.HasSuffix(text, "?") {
		return text
	}
	return text + "."
}

// Text reads the attribute name as a string.
func (s Section) Text(name string) (string, bool) {
	v, ok := s.Value(name)
	if !ok {
		return "", false
	}
	return v.AsString(), true
}

// Bool reads the attribute name as a boolean. It returns the value, and whether there is a valid one.
func (s Section) Bool(name string) (bool, bool) {
	v, ok := s.Value(name)
	return ok && v.True(), ok
}

// Int reads the attribute name as an integer from lo to hi, inclusive. what describes the number in the error.
func (s Section) Int(name string, lo, hi int, what string) (int, bool) {
	v, ok := s.Value(name)
	if !ok {
		return 0, false
	}
	var n int
	if err := gocty.FromCtyValue(v, &n); err != nil || n < lo || n > hi {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("%q out of range", name)), "%s must be a whole number from %d to %d.", what, lo, hi)
		return 0, false
	}
	return n, true
}

// Choice reads the attribute name, which must be one of allowed. It returns otherwise if the attribute is absent or
// invalid, and records an error for an invalid one.
func (s Section) Choice(name, otherwise string, allowed ...string) string {
	v, ok := s.Text(name)
	if !ok {
		return otherwise
	}
	for _, a := range allowed {
		if v == a {
			return v
		}
	}
	s.ErrorAbout(s.At(name), Headline("Unknown "+name), v, "%s must be %s.%s", name, AnyOf(allowed), Suggest(v, allowed))
	return otherwise
}

// Item is one element of a list or map attribute, with its source range.
type Item struct {
	Key, Value string // the key is "" in a list
	At         hcl.Range
}

// List reads the attribute name as a list of strings. It reports and skips null elements.
func (s Section) List(name string) ([]Item, bool) {
	v, ok := s.Value(name)
	if !ok {
		return nil, false
	}
	expr := s.Block.attrs[name].Expr
	if v.Type().IsPrimitiveType() { // see [Attribute.OrList]
		return []Item{{Value: v.AsString(), At: expr.Range()}}, true
	}
	tuple, literal := expr.(*hclsyntax.TupleConsExpr)
	var items []Item
	for i, e := range v.AsValueSlice() {
		it := Item{At: expr.Range()}
		if literal && len(tuple.Exprs) == v.LengthInt() {
			it.At = tuple.Exprs[i].Range()
		}
		if e.IsNull() {
			s.Errorf(it.At, "Null in a list", "%s takes texts. Remove the null.", name)
			continue
		}
		it.Value = e.AsString()
		items = append(items, it)
	}
	return items, true
}

// Pairs reads the attribute name as a map of strings, and returns its entries sorted by key. It reports and skips null
// values.
func (s Section) Pairs(name string) ([]Item, bool) {
	v, ok := s.Value(name)
	if !ok {
		return nil, false
	}
	expr := s.Block.attrs[name].Expr
	places := map[string]hcl.Range{}
	if obj, literal := expr.(*hclsyntax.ObjectConsExpr); literal {
		for _, it := range obj.Items {
			if k, diags := it.KeyExpr.Value(s.scope.ctx); !diags.HasErrors() && k.Type() == cty.String && k.IsKnown() && !k.IsNull() {
				places[unmarked(k).AsString()] = hcl.RangeBetween(it.KeyExpr.Range(), it.ValueExpr.Range())
			}
		}
	}
	var items []Item
	for it := v.ElementIterator(); it.Next(); {
		k, e := it.Element()
		entry := Item{Key: k.AsString(), At: expr.Range()}
		if at, known := places[entry.Key]; known {
			entry.At = at
		}
		if e.IsNull() {
			s.Errorf(entry.At, "Null in a map", "%s takes texts, and %q has none. Remove it or give it a value.", name, entry.Key)
			continue
		}
		entry.Value = e.AsString()
		items = append(items, entry)
	}
	return items, true
}

// Positions holds the source ranges of the entries of an attribute that [Section.Object] has read.
type Positions struct {
	at      hcl.Range
	entries map[string]Positions
}

// At returns the range of the entry at path. If that entry is computed, or absent, At returns the range of its nearest
// parent that is written out.
func (p Positions) At(path ...string) hcl.Range {
	if len(path) > 0 {
		if entry, ok := p.entries[path[0]]; ok {
			return entry.At(path[1:]...)
		}
	}
	return p.at
}

// Object reads the attribute name as nested maps. The values have the types of an unstructured Kubernetes object:
// map[string]any, []any, string, bool, int64, float64 and nil. The schema must give the attribute no type.
func (s Section) Object(name string) (map[string]any, Positions, bool) {
	v, ok := s.Value(name)
	if !ok {
		return nil, Positions{}, false
	}
	return s.object(name, v)
}

// SecretObject is like [Section.Object], but accepts sensitive values. The caller must keep them secret.
func (s Section) SecretObject(name string) (map[string]any, Positions, Secrecy) {
	v, ok := s.marked(name)
	if !ok {
		return nil, Positions{}, Secrecy{cty.EmptyObjectVal}
	}
	s.noteSensitive(v)
	object, positions, _ := s.object(name, unmarked(v))
	return object, positions, Secrecy{v}
}

func (s Section) object(name string, v cty.Value) (map[string]any, Positions, bool) {
	if t := v.Type(); !t.IsObjectType() && !t.IsMapType() {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("Wrong type for %q", name)),
			`It must be a map, such as { key = "…" }, and this is %s. To read a file, write yamldecode(file("…")).`, DescribeType(t))
		return nil, Positions{}, false
	}
	var object map[string]any
	text, err := ctyjson.SimpleJSONValue{Value: v}.MarshalJSON()
	if err == nil {
		err = utiljson.Unmarshal(text, &object)
	}
	if err != nil {
		s.Errorf(s.At(name), "Number out of range", "%s holds a number that is infinite or too large.", name)
		return nil, Positions{}, false
	}
	return object, s.positions(s.Block.attrs[name].Expr, s.At(name)), true
}

func (s Section) positions(expr hclsyntax.Expression, at hcl.Range) Positions {
	p := Positions{at: at, entries: map[string]Positions{}}
	object, ok := hcl.UnwrapExpression(expr).(*hclsyntax.ObjectConsExpr)
	if !ok {
		return p
	}
	for _, item := range object.Items {
		key, diags := item.KeyExpr.Value(s.scope.ctx)
		if diags.HasErrors() || key.Type() != cty.String || !key.IsKnown() || key.IsNull() || key.HasMark(sensitive) {
			continue
		}
		key = unmarked(key)
		if first, again := p.entries[key.AsString()]; again { // HCL would keep the last one silently
			s.Errorf(item.KeyExpr.Range(), "Key given twice", "%q is set on %s already. Merge the two.", key.AsString(), s.Line(first.at))
		}
		p.entries[key.AsString()] = s.positions(item.ValueExpr, hcl.RangeBetween(item.KeyExpr.Range(), item.ValueExpr.Range()))
	}
	return p
}

const day = 24 * time.Hour

// Duration reads the attribute name as a duration from lo to hi, inclusive. See [ParseDuration] for the form.
func (s Section) Duration(name string, lo, hi time.Duration) (time.Duration, bool) {
	text, ok := s.Text(name)
	if !ok {
		return 0, false
	}
	v, err := ParseDuration(text)
	if err != nil {
		s.Errorf(s.At(name), "Bad duration", "%q is not a length of time: %s.", text, err)
		return 0, false
	}
	if v < lo || v > hi {
		s.Errorf(s.At(name), "Duration out of range", "%s must be from %s to %s, and this is %s.", name, FormatDuration(lo), FormatDuration(hi), FormatDuration(v))
		return 0, false
	}
	return v, true
}

// ParseDuration is like [time.ParseDuration], but also accepts whole days, such as "365d".
func ParseDuration(text string) (time.Duration, error) {
	expected := fmt.Errorf("expected a number with a unit, such as 365d, 8760h, 90m or 10s")
	if m := regexp.MustCompile(`^([0-9]{1,6})d$`).FindStringSubmatch(text); m != nil {
		days, err := strconv.Atoi(m[1])
		if err != nil || days > 100*366 {
			return 0, fmt.Errorf("it is longer than 100 years")
		}
		return time.Duration(days) * day, nil
	}
	v, err := time.ParseDuration(text)
	if err != nil {
		return 0, expected
	}
	return v, nil
}

// FormatDuration formats v in the largest whole unit, as the cluster file writes it: "365d", "2h", "90m" or "10s".
func FormatDuration(v time.Duration) string {
	if v >= day && v%day == 0 {
		return fmt.Sprintf("%dd", v/day)
	}
	if v >= time.Hour && v%time.Hour == 0 {
		return fmt.Sprintf("%dh", v/time.Hour)
	}
	if v >= time.Minute && v%time.Minute == 0 {
		return fmt.Sprintf("%dm", v/time.Minute)
	}
	return v.String()
}

// Path returns the absolute path for a path in the block. "~" is the home directory, and a relative path starts at
// [Section.Dir]. Path always fails for a reader from [NewData].
func (s Section) Path(p string) (string, error) { return s.resolve(s.Dir(), p) }

// resolve is [Section.Path] for the file in dir.
func (r *Reader) resolve(dir, p string) (string, error) {
	switch {
	case r.data != nil:
		return "", errors.New("what others may have written names no files")
	case p == "":
		return "", errors.New("the path is empty")
	case strings.ContainsFunc(p, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return "", errors.New("the path holds a control character")
	}
	p, err := expandHome(p)
	if err != nil {
		return "", err
	}
	if filepath.IsAbs(p) {
		return filepath.Clean(p), nil
	}
	return filepath.Join(dir, p), nil
}

// expandHome replaces a leading "~" by the home directory.
func expandHome(p string) (string, error) {
	if !strings.HasPrefix(p, "~") {
		return p, nil
	}
	if p != "~" && !strings.HasPrefix(p, "~/") {
		return "", fmt.Errorf("other users' home folders (%s) are not looked up; write the path in full", p)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("~ has no meaning here: %w", err)
	}
	return filepath.Join(home, p[1:]), nil
}

// Source is like [Section.Path] for a file that may hold a secret. It returns "env:NAME" as it stands.
func (s Section) Source(written string) (source string, err error) {
	if source = written; !secret.IsEnv(written) || s.IsData() {
		source, err = s.Path(written)
	}
	if err == nil {
		s.inputs.sources = append(s.inputs.sources, source)
	}
	return source, err
}

// Secret is like [Section.File] for the source of a secret: see [secret.Read]. It returns "env:NAME" as it stands.
//
// Errors name the source. So it accepts a sensitive value only if that is a source, and thus not the secret itself.
func (s Section) Secret(name, kind string, check func(source string) error) (string, bool) {
	v, ok := s.marked(name)
	if !ok {
		return "", false
	}
	written := unmarked(v).AsString()
	source, err := s.Path(written)
	if secret.IsEnv(written) && !s.IsData() {
		source, err = written, nil
	} else if v.HasMark(sensitive) {
		if _, missing := os.Stat(source); missing != nil {
			s.Errorf(s.At(name), Headline("Unusable "+kind),
				`%s takes the path of a file or of a pipe, or "env:NAME", and not the secret itself. This sensitive value names no file.`, name)
			return "", false
		}
	}
	return s.source(name, kind, check, written, func(string) (string, error) { return source, err })
}

// File reads the attribute name as a file path, and returns the absolute path. kind names the file in errors, such as
// "private key". check validates the file, once for each attribute name and path. It is skipped if it is nil or
// [Options.SkipFileChecks] is set.
func (s Section) File(name, kind string, check func(path string) error) (string, bool) {
	written, ok := s.Text(name)
	if !ok {
		return "", false
	}
	return s.source(name, kind, check, written, s.Path)
}

func (s Section) source(name, kind string, check func(string) error, written string, resolve func(string) (string, error)) (string, bool) {
	if strings.Contains(written, "PRIVATE KEY-----") {
		s.Errorf(s.At(name), "Secret in the file",
			"%s takes the path of a file, and this is a private key itself. Keep the key in a file of its own with mode 0600 and name that.", name)
		return "", false
	}
	path, err := resolve(written)
	if err != nil {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("Bad path in %q", name)), "Expected the path of a %s, but %s.", kind, err)
		return "", false
	}
	if check == nil || s.opts.SkipFileChecks {
		return path, true
	}
	wrong, known := s.seen[name+" "+path]
	if !known {
		if err := check(path); err != nil {
			wrong = err.Error()
		}
		s.seen[name+" "+path] = wrong
	}
	if wrong != "" {
		s.Errorf(s.At(name), Headline("Unusable "+kind), "%s: %s", written, EndSentence(wrong))
		return "", false
	}
	return path, true
}

// Content returns the text of the attribute name if it has several lines, and otherwise the content of the file that it
// names. kind names the file in errors. from describes the source for the caller's errors: the path, or "this text".
func (s Section) Content(name, kind string) (text, from string, ok bool) {
	if text, ok = s.Text(name); !ok || strings.Contains(text, "\n") {
		return text, "this text", ok
	}
	path, err := s.Path(text)
	if err != nil {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("Bad path in %q", name)), "Expected the path of a %s, but %s.", kind, err)
		return "", "", false
	}
	content, err := textfile.Read(path, MaxFile)
	if err != nil {
		s.Errorf(s.At(name), Headline("Unusable "+kind), "%s: %s.", text, Reason(err))
		return "", "", false
	}
	s.inputs.add("content", text, content)
	s.inputs.sources = append(s.inputs.sources, path)
	return string(content), text, true
}
