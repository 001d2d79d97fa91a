package helm

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/sanitize"
)

const (
	hidden = "(hidden)"
	marker = "\x00" // stands for a value until its surroundings are hidden, too
	// A shorter text is hidden only as a whole word. It would be found inside too many others.
	minSubstring = 4
	// Numbers with so few digits are shown: replicas, ports, user IDs.
	maxDigits = 5
)

// Redactor hides what may be secret in the objects of a release and in Helm's messages.
//
// A template can put a value anywhere, and can encode or hash it. It can also generate keys, and read Secrets. No search
// finds all of those. So an object shows only words that stand in the chart's own files, and never a text from the
// values. This also makes a plan the same each time.
type Redactor struct {
	words   map[string]bool // may be shown
	short   map[string]bool // words of values shorter than minSubstring
	pieces  map[string]bool // longer words of values; a parser may quote one alone
	secrets []string        // texts from the values, longest first
	public  []string
}

// NewRedactor returns a redactor for a release with that chart, values and history. The chart may be nil. The texts in
// public, such as the release's name, are never hidden.
func NewRedactor(chart *Archive, values Values, history History, public ...string) *Redactor {
	r := &Redactor{words: map[string]bool{}, short: map[string]bool{}, pieces: map[string]bool{}}
	r.public = append(public, "Helm", "true", "false")
	r.allow("namespace") // Slipway adds this key
	r.allow(strings.Join(r.public, " "))
	if chart != nil {
		for name, content := range chart.files {
			r.allow(name)
			if path.Base(name) != "values.yaml" {
				r.allow(string(content))
				continue
			}
			var defaults map[string]any
			if yaml.Unmarshal(content, &defaults) == nil { // Helm reports a mistake
				r.addDefaults(defaults, false)
			}
		}
	}
	r.addValues(map[string]any(values))
	for _, revision := range history {
		r.addValues(map[string]any(revision.Values))
	}
	for _, revision := range []*Revision{history.Find(Deployed), history.Last()} {
		if revision != nil {
			r.allow(revision.Chart.Metadata.String())
			r.addDefaults(revision.Chart.Defaults, false)
			for _, f := range slices.Concat(revision.Chart.Templates, revision.Chart.Files) {
				r.allow(string(f.Data))
			}
		}
	}
	r.Hide()
	return r
}

// Hide hides further texts, as if they stood in the values.
func (r *Redactor) Hide(texts ...string) {
	for _, text := range texts {
		r.addValues(text)
	}
	slices.SortFunc(r.secrets, func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
	r.secrets = slices.Compact(r.secrets)
}

// Reveals reports whether name has one of the secret texts in it, which the chart's own files do not explain.
func (r *Redactor) Reveals(name string, secrets []string) bool {
	return slices.ContainsFunc(secrets, func(text string) bool {
		isKnown := !slices.ContainsFunc(splitWords(text), func(word string) bool { return !r.words[word] })
		return len(text) >= minSubstring && !isKnown && strings.Contains(strings.ToLower(name), strings.ToLower(text))
	})
}

func splitWords(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsNumber(c) })
}

func (r *Redactor) allow(text string) {
	for _, word := range splitWords(text) {
		r.words[word] = true
	}
}

var (
	suggestsSecret = regexp.MustCompile(`(?i)(pass(word|wd|phrase)?|pwd|secret|token|credential|dsn|.key)s?$`).MatchString
	urlLogin       = regexp.MustCompile(`://[^/\s]*@`)
)

// addDefaults allows the words of a chart's default values. An operator's own chart may have secrets there. So it leaves
// out the logins in URLs, and the values below a key or beside a name that suggests a secret.
func (r *Redactor) addDefaults(value any, isSecret bool) {
	switch v := value.(type) {
	case map[string]any:
		name, _ := v["name"].(string) // as in a list of environment variables
		for key, inner := range v {
			r.allow(key)
			r.addDefaults(inner, isSecret || suggestsSecret(key) || key == "value" && suggestsSecret(name))
		}
	case []any:
		for _, item := range v {
			r.addDefaults(item, isSecret)
		}
	default:
		if !isSecret {
			r.allow(urlLogin.ReplaceAllString(fmt.Sprint(v), " "))
		}
	}
}

// addValues hides the texts and the long numbers in the operator's values, and allows their keys.
func (r *Redactor) addValues(value any) {
	switch v := value.(type) {
	case map[string]any:
		for key, inner := range v {
			r.allow(key)
			r.addValues(inner)
		}
	case []any:
		for _, item := range v {
			r.addValues(item)
		}
	case float64:
		if digits := strconv.FormatFloat(v, 'f', -1, 64); len(digits) > maxDigits {
			r.secrets = append(r.secrets, digits, fmt.Sprint(v))
		}
	case string:
		for _, word := range splitWords(v) {
			r.pieces[word] = len(word) >= minSubstring
		}
		for _, text := range append(strings.Split(v, "\n"), v) { // templates indent the lines
			switch text = strings.TrimSpace(text); {
			case slices.Contains(r.public, text):
			case len(text) < minSubstring:
				r.short[text] = true
			default:
				r.secrets = append(r.secrets, listSpellings(text)...)
			}
		}
	}
}

// listSpellings returns text, and the forms in which templates and error messages commonly write it.
func listSpellings(text string) []string {
	quoted := strconv.Quote(text)
	quoted = quoted[1 : len(quoted)-1]
	return []string{
		text, quoted, url.QueryEscape(text), base64.StdEncoding.EncodeToString([]byte(text)),
		strings.NewReplacer("&", `\u0026`, "<", `\u003c`, ">", `\u003e`).Replace(quoted), // JSON
		strings.NewReplacer(`\"`, `"`, "'", `\'`).Replace(quoted),                        // errors of values.schema.json
	}
}

func (r *Redactor) markValues(text string) string {
	for _, secret := range r.secrets {
		text = strings.ReplaceAll(text, secret, marker)
	}
	return text
}

func (r *Redactor) isUnknown(word string) bool {
	return !r.words[word] && (len(word) > maxDigits || strings.Trim(word, "0123456789") != "")
}

// hideText replaces each run of fields that hold a value or an unknown word. White space separates fields.
func (r *Redactor) hideText(text string) string {
	var out strings.Builder
	hiding := false
	for rest := r.markValues(text); rest != ""; {
		start := strings.TrimLeftFunc(rest, unicode.IsSpace)
		space, field := rest[:len(rest)-len(start)], start
		if end := strings.IndexFunc(start, unicode.IsSpace); end >= 0 {
			field = start[:end]
		}
		rest = start[len(field):]
		hide := strings.Contains(field, marker) || field != "" && r.short[field] ||
			slices.ContainsFunc(splitWords(field), func(word string) bool { return r.short[word] || r.isUnknown(word) })
		if !hide {
			out.WriteString(space + field)
		} else if !hiding {
			out.WriteString(space + hidden)
		}
		hiding = hide
	}
	return out.String()
}

// hide returns a copy of value that may be shown. old is the value at the same place in the earlier version, or nil.
func (r *Redactor) hide(value, old any, text func(string) string) any {
	switch v := value.(type) {
	case map[string]any:
		before, _ := old.(map[string]any)
		out := map[string]any{}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			shown := key
			if slices.ContainsFunc(splitWords(key), r.isUnknown) {
				shown = fmt.Sprintf("(hidden key %d)", len(out)+1)
			}
			out[shown] = r.hide(v[key], before[key], text)
		}
		return out
	case []any:
		before, _ := old.([]any)
		before = slices.Concat(before, make([]any, len(v)))
		out := make([]any, len(v))
		for i, item := range v {
			out[i] = r.hide(item, before[i], text)
		}
		return out
	case nil, bool:
		return v
	}
	raw := fmt.Sprint(value)
	if _, isText := value.(string); !isText && len(raw) <= maxDigits {
		return value
	}
	shown := text(raw)
	if shown == raw {
		return value
	}
	if was := fmt.Sprint(old); old != nil && was != raw && text(was) == shown {
		return shown + " (changed)"
	}
	return shown
}

// Object returns o as YAML that may be shown. If old is not nil, hidden values that differ from old's are marked.
func (r *Redactor) Object(o, old *unstructured.Unstructured) (string, error) {
	shown := map[string]any{"apiVersion": o.GetAPIVersion(), "kind": o.GetKind()}
	for key, value := range o.Object {
		var before any
		if old != nil {
			before = old.Object[key]
		}
		text := r.hideText
		if o.GetKind() == "Secret" && (key == "data" || key == "stringData") {
			text = func(string) string { return hidden }
		}
		if shown[key] == nil {
			shown[key] = r.hide(value, before, text)
		}
	}
	if metadata, ok := shown["metadata"].(map[string]any); ok {
		metadata["name"] = o.GetName()
	}
	out, err := yaml.Marshal(shown)
	return string(out), err
}

// isIdentifier reports whether word looks like the name of a kind or a field, and not like random letters or base64.
func isIdentifier(word string) bool {
	capitals := len(regexp.MustCompile(`[A-Z]`).FindAllString(word, -1))
	return len(word) < 40 && !strings.ContainsAny(word, "0123456789+=") && capitals*3 < len(word)
}

// Message returns a message of Helm or of the API as one line. It hides the values, and anything that looks like a key
// or a hash.
func (r *Redactor) Message(text string) string {
	text = regexp.MustCompile(`[A-Za-z0-9+]{12,}=*`).ReplaceAllStringFunc(r.markValues(text), func(word string) string {
		if r.words[word] || isIdentifier(word) {
			return word
		}
		return marker
	})
	text = regexp.MustCompile(`[\pL\pN]+`).ReplaceAllStringFunc(text, func(word string) string {
		if r.pieces[word] && !r.words[word] {
			return marker
		}
		return word
	})
	text = regexp.MustCompile(`"[^"\s]{1,3}"|'[^'\s]{1,3}'`).ReplaceAllStringFunc(text, func(quoted string) string {
		if r.short[quoted[1:len(quoted)-1]] {
			return marker
		}
		return quoted
	})
	return sanitize.Line(strings.Join(strings.Fields(strings.ReplaceAll(text, marker, hidden)), " "))
}
