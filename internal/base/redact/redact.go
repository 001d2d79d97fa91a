// Package redact removes secrets from text and objects before they are shown or shared.
package redact

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/sanitize"
)

const (
	mark = "[redacted]"
	// Shorter values are words such as "true" and "admin". Longer ones are archives, which no log quotes.
	shortest, longest = 6, 8 << 10
	secretWords       = `(?i:passw(?:or)?d|passphrase|_pass|_pwd|secret|token|credentials?|(?:api|access|private|secret)[-_]?key|key-data)`
)

var (
	sensitive = regexp.MustCompile(secretWords + `|(?i:_key)$`)
	// output is what a probe's command has printed.
	output = regexp.MustCompile(`(probe (?:failed|errored|warning)[^:]*: ).*`)
	// shapes match what looks like a secret. The first group of each stays.
	shapes = []*regexp.Regexp{
		regexp.MustCompile(`(?s)()-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|$)`),
		regexp.MustCompile(`()eyJ[\w-]{8,}\.[\w.-]+`),
		regexp.MustCompile(`()\b[a-z0-9]{6}\.[a-z0-9]{16}\b`), // a bootstrap token
		regexp.MustCompile(`()AGE-SECRET-KEY-[\w-]+`),
		regexp.MustCompile(`()[A-Za-z0-9+/]{43}=`), // 32 bytes, such as the key of Secrets
		regexp.MustCompile(`(://)[^\s/]+@`),
		regexp.MustCompile(`(/[^\s"?]*\?)[^\s"]+`),
		regexp.MustCompile(`((?:Bearer|Basic|auth_pass) )\S+`),
		regexp.MustCompile(`(` + secretWords + `\\?"? ?[=:] ?)(?:\\?"[^"\n]*"|'[^'\n]*'|\S+)`),
		regexp.MustCompile(`(&(?:Ephemeral)?Container\{|\bcmd=|[cC]ommand=\[|probeResult=)[^\n]*`), // the kubelet quotes commands and their output
		regexp.MustCompile(`(?m)((?:^ *|: )(?:- )?value: ).*`),                                     // a variable in a manifest
	}
)

// Sensitive reports whether name, such as that of a variable or a key, suggests a secret value: "password", "token" and
// the like.
func Sensitive(name string) bool { return sensitive.MatchString(name) }

// Filter replaces known secrets, and text that looks like a secret, with "[redacted]". It is safe for concurrent use.
type Filter struct{ known *strings.Replacer }

// New returns a Filter that redacts the given secrets: whole or line by line, and plain, quoted, URL-escaped or in
// base64. It ignores values below 6 bytes and above 8 KiB. For many secrets, use a [Sieve].
func New(secrets []string) *Filter {
	var all []string
	for _, secret := range secrets {
		all = slices.AppendSeq(all, forms(secret))
	}
	return newFilter(all)
}

// forms yields the ways in which a text may quote secret.
func forms(secret string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, s := range append(strings.Split(secret, "\n"), secret) {
			plain := strings.TrimSpace(s)
			if len(plain) < shortest || len(plain) > longest || strings.HasPrefix(plain, "-----") {
				continue
			}
			quoted := strconv.Quote(plain)
			for _, form := range []string{plain, quoted[1 : len(quoted)-1], url.QueryEscape(plain), base64.RawStdEncoding.EncodeToString([]byte(s))} {
				if !yield(form) {
					return
				}
			}
		}
	}
}

func newFilter(forms []string) *Filter {
	slices.SortFunc(forms, func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) }) // one may begin with another
	var pairs []string
	for _, form := range slices.Compact(forms) {
		pairs = append(pairs, form, mark)
	}
	return &Filter{strings.NewReplacer(pairs...)}
}

// Known returns text with only the known secrets redacted. A nil Filter knows none.
func (f *Filter) Known(text string) string {
	if f == nil {
		return text
	}
	return f.known.Replace(text)
}

// Text returns text with the known secrets, the output of probes and the matches of [LikelySecrets] redacted.
func (f *Filter) Text(text string) string {
	return LikelySecrets(output.ReplaceAllString(f.known.Replace(text), "${1}"+mark))
}

// LikelySecrets returns text with everything that looks like a secret replaced by "[redacted]": private keys, tokens,
// passwords in URLs and the like. Unlike a [Filter], it knows no actual secrets.
func LikelySecrets(text string) string {
	for _, shape := range shapes {
		text = shape.ReplaceAllString(text, "${1}"+mark)
	}
	return text
}

// TailWindow is how many bytes at the end of an output [Tail] reads.
const TailWindow = 2 * longest

// Tail returns the end of output as one printable line, with [LikelySecrets] redacted. It takes at most n bytes. It
// redacts before it cuts, because a secret is recognised by its beginning.
func Tail(output []byte, n int) string {
	text := LikelySecrets(string(output[max(0, len(output)-TailWindow):]))
	return LikelySecrets(sanitize.Line(text[max(0, len(text)-n):])) // a tab may have hidden a secret
}

// YAML returns v as YAML with all strings redacted. It drops the fields of Kubernetes objects that often hold secrets,
// such as env, args and annotations.
func (f *Filter) YAML(v any) (string, error) {
	tree, err := mapStrings(v, f.Text)
	if err != nil {
		return "", err
	}
	text, err := yaml.Marshal(tree)
	return string(text), err
}

// mapStrings returns v as a tree of JSON without the fields that [Filter.YAML] drops. change replaces its strings.
func mapStrings(v any, change func(string) string) (tree any, _ error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &tree); err != nil {
		return nil, err
	}
	return walk(tree, change), nil
}

func walk(v any, change func(string) string) any {
	switch v := v.(type) {
	case string:
		return change(strings.ReplaceAll(v, "\n", " ")) // so that what is cut goes with all its lines
	case []any:
		for i := range v {
			v[i] = walk(v[i], change)
		}
	case map[string]any:
		for _, key := range []string{"annotations", "managedFields", "env", "args", "command", "httpHeaders", "volumeAttributes", "options"} {
			delete(v, key)
		}
		if _, ended := v["exitCode"]; ended {
			delete(v, "message") // an application's last words
		}
		for key := range v {
			v[key] = walk(v[key], change)
		}
	}
	return v
}

// Hidden is the placeholder that replaces a value in a redacted configuration file.
const Hidden = "(hidden)"

var (
	// settingName matches the start of a line that gives a name a value. The padding of base64 is no value.
	settingName = regexp.MustCompile(`^(\s*(?:- )?"?[\w.-]+"?(?::\s+|\s*=\s*))[^=\s]`)
	indentation = regexp.MustCompile(`^\s*(?:- )?`)
	// yamlKey matches a line that only opens a block.
	yamlKey  = regexp.MustCompile(`^\s*(?:- )?[\w.-]+:$`)
	flagLine = regexp.MustCompile(`^\s*(?:- )?--[\w-]+=\S*(?: \\)?$`)
	// loginWords match the lines of a configuration file in which, or near which, people write logins.
	loginWords = regexp.MustCompile(secretWords + `|(?i:auth|header|login|user|pass|key|env)`)
)

// ForeignConfig returns text, a configuration file that Slipway did not write, with its values replaced by [Hidden].
// Lines that also occur in one of the public texts stay. A file with only certificates or public keys stays whole.
func ForeignConfig(text []byte, public ...[]byte) string {
	return hideUnknown(text, public, func(lines []string) {
		for i, line := range lines {
			lines[i] = hideValue(line)
		}
	})
}

// EditedConfig is like [ForeignConfig] for a file whose changes the reader has to see. It hides the values in a run of
// unknown lines only if one of them looks like part of a login. A flag with its value is judged alone.
func EditedConfig(text []byte, public ...[]byte) string {
	return hideUnknown(text, public, func(lines []string) {
		suspect := slices.ContainsFunc(lines, func(line string) bool {
			return !flagLine.MatchString(line) && (loginWords.MatchString(line) || LikelySecrets(line) != line)
		})
		for i, line := range lines {
			if flagLine.MatchString(line) {
				lines[i] = LikelySecrets(line)
			} else if suspect {
				lines[i] = hideValue(line)
			}
		}
	})
}

// hideUnknown lets hide change each run of lines that are in none of the public texts.
func hideUnknown(text []byte, public [][]byte, hide func(lines []string)) string {
	if onlyCertificates(text) {
		return string(text)
	}
	known := map[string]bool{}
	for line := range bytes.Lines(bytes.Join(public, []byte("\n"))) {
		known[string(bytes.TrimSpace(line))] = true
	}
	lines, start := strings.Split(string(text), "\n"), 0
	for i, line := range lines {
		if line = strings.TrimSpace(line); line != "" && known[line] {
			hide(lines[start:i])
			start = i + 1
		}
	}
	hide(lines[start:])
	return strings.Join(lines, "\n")
}

func hideValue(line string) string {
	if strings.TrimSpace(line) == "" || yamlKey.MatchString(line) {
		return line
	}
	if name := settingName.FindStringSubmatch(line); name != nil {
		return name[1] + Hidden
	}
	return indentation.FindString(line) + Hidden
}

// onlyCertificates reports whether text has certificates or public keys, and nothing before, between or after them.
func onlyCertificates(text []byte) bool {
	var encoded []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" || block.Type == "PUBLIC KEY" {
			encoded = append(encoded, pem.EncodeToMemory(block)...)
		}
	}
	return bytes.Equal(bytes.TrimSpace(encoded), bytes.TrimSpace(text))
}
