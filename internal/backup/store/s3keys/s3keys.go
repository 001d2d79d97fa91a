// Package s3keys reads the keys of an object store from a file in the format of AWS's shared credentials.
// https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html
package s3keys

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// Keys sign requests to an object store.
type Keys struct {
	ID, Secret string
	Token      string // of a session; "" for lasting keys
}

var (
	profileLine = regexp.MustCompile(`^\[\s*(.*?)\s*\]`)
	// In a value, # and ; begin a comment only after white space.
	settingLine = regexp.MustCompile(`^(\w+)\s*[=:]\s*(?:"(.*?)"|'(.*?)'|(.*?))(?:\s+[#;].*)?$`)
)

// Parse returns the keys of the profile "default". Its error quotes nothing of text.
func Parse(text []byte) (Keys, error) {
	var profile string
	settings := map[string]string{}
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		line = strings.TrimSpace(line)
		if m := profileLine.FindStringSubmatch(line); m != nil {
			profile = m[1]
		} else if m := settingLine.FindStringSubmatch(line); m != nil && profile == "default" {
			settings[strings.ToLower(m[1])] = cmp.Or(m[2], m[3], m[4])
		}
	}
	const id, secret = "aws_access_key_id", "aws_secret_access_key"
	for _, name := range []string{id, secret} {
		if settings[name] == "" {
			return Keys{}, fmt.Errorf("it is not in the form of AWS's shared credentials: it sets no %s under [default]. "+
				"Expected these lines, in UTF-8: [default], %s = …, %s = …", name, id, secret)
		}
	}
	return Keys{settings[id], settings[secret], cmp.Or(settings["aws_session_token"], settings["aws_security_token"])}, nil
}

// File returns a credentials file with nothing but k.
func (k Keys) File() []byte {
	text := fmt.Appendf(nil, "[default]\naws_access_key_id = \"%s\"\naws_secret_access_key = \"%s\"\n", k.ID, k.Secret)
	if k.Token != "" {
		text = fmt.Appendf(text, "aws_session_token = \"%s\"\n", k.Token)
	}
	return text
}
