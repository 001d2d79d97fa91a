package redact

import (
	"bytes"
	"encoding/pem"
	"regexp"
	"slices"
	"strings"
)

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
