package s3keys

import (
	"strings"
	"testing"
)

func TestValues(t *testing.T) {
	for written, want := range map[string]string{
		"Secret#123": "Secret#123", "a;b": "a;b", "#a": "#a", "a/b+c==": "a/b+c==", `a\`: `a\`, "`a": "`a", `a"b`: `a"b`,
		"%(aws_access_key_id)s": "%(aws_access_key_id)s", "a # note": "a", "a\t; note": "a", `"a #b"`: "a #b", "'a' # note": "a",
	} {
		keys, err := Parse([]byte("[default]\naws_secret_access_key = " + written + "\naws_access_key_id = id\n"))
		if err != nil || keys.Secret != want {
			t.Errorf("%s: got %q, %v; want %q", written, keys.Secret, err, want)
		}
		if again, err := Parse(keys.File()); err != nil || again != keys {
			t.Errorf("%s: its own file gives %q, %v; want %q", written, again, err, keys)
		}
	}
}

func TestFiles(t *testing.T) {
	const other = "[other]\naws_access_key_id = x\naws_secret_access_key = hunter2\n"
	want := Keys{"id", "secret", "token"}
	for _, text := range []string{
		"\ufeff[default]\r\naws_access_key_id=id\r\naws_secret_access_key=secret\r\naws_session_token=token",
		other + "[ default ] # ours\n  AWS_ACCESS_KEY_ID: id\naws_secret_access_key = secret\n#aws_secret_access_key = old\n" +
			"aws_security_token = token\ns3 =\n  addressing_style = path\n" + other,
		string(want.File()),
	} {
		if got, err := Parse([]byte(text)); err != nil || got != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{other, "[default]\naws_access_key_id = x\n" + other, "hunter2"} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), "under [default]") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error that names the profile and no secret", text, err)
		}
	}
}
