package templates

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
)

func render(t *testing.T, name string, data any) string {
	t.Helper()
	text, err := Render(name, data)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestLoginsAndText, among the torture tests, has systemd read such lines.
func TestUnitsKeepText(t *testing.T) {
	for _, c := range []struct{ text, argument, environment string }{
		{"--node-ip=10.0.0.1,fd00::1", "--node-ip=10.0.0.1,fd00::1", `"--node-ip=10.0.0.1,fd00::1"`},
		{"A=fe80::1%eth0", "A=fe80::1%%eth0", `"A=fe80::1%%eth0"`},
		{"A=$B ${C}", `'A=$$B $${C}'`, `"A=$B ${C}"`},
		{`A="it's"\`, `'A="it\'s"\\'`, `"A=\"it's\"\\"`},
		{"A=\nUser=x", `'A=\u000aUser=x'`, `"A=\u000aUser=x"`},
		{";", `';'`, `";"`},
		{"", `''`, `""`},
	} {
		got := render(t, "kubelet.service", map[string]any{
			"Programs": "/bin", "Args": []string{c.text}, "Environment": []string{c.text}, "Mounts": nil, "Domain": "", "GlobalProxy": false,
		})
		for _, want := range []string{"\n  " + c.argument + " \\\n", "\nEnvironment=" + c.environment + "\n"} {
			if !strings.Contains(got, want) {
				t.Errorf("for %q, the unit lacks %q:\n%s", c.text, want, got)
			}
		}
	}
}

func TestSettingStaysOnItsLine(t *testing.T) {
	for _, text := range []string{"daily\nUnit=other.service", `daily\`, `daily\ `} {
		if got, err := Render("slipway-backup.timer", map[string]any{"Command": "c", "Description": "d", "Schedule": text}); err == nil {
			t.Errorf("for %q, got this unit, want an error:\n%s", text, got)
		}
	}
}

func TestTOMLKeepsText(t *testing.T) {
	for _, text := range []string{"plain", "a.b", `"]\`, "a\n[b]", "\a\v\x7f\u2028é😀"} {
		var file struct {
			Plugins map[string]struct {
				Registry struct {
					Configs map[string]struct{ Auth struct{ Auth string } }
				}
			}
		}
		got := render(t, "logins.toml", map[string]string{text: text})
		err := toml.Unmarshal([]byte(got), &file)
		if err != nil || file.Plugins["io.containerd.cri.v1.images"].Registry.Configs[text].Auth.Auth != text {
			t.Errorf("got this file and %v, want %q as a key and as its value:\n%s", err, text, got)
		}
	}
}

func TestScriptsKeepText(t *testing.T) {
	const root = `/it's $(echo a) "root"`
	script := render(t, "netfilter-tool.sh", map[string]any{"Name": "nft", "Root": root, "Command": "/nft", "Triplet": "t", "Loader": "l"})
	assignments, _, _ := strings.Cut(script, "exec ")
	if got, err := exec.Command("sh", "-c", assignments+`printf %s "$root"`).Output(); err != nil || string(got) != root {
		t.Errorf("the shell reads %q, %v; want %q", got, err, root)
	}
}

func TestOtherFormatsRefuseSyntax(t *testing.T) {
	for _, text := range []string{"a b", "a\nb", "a#", "a!", `a"`, `a\`, "$A", "}"} {
		for name, data := range map[string]map[string]any{
			"keepalived.conf": {"Node": "n", "Interface": text, "RouterID": 1, "Priority": 1, "Address": "a", "Peers": nil, "VIP": "v"},
			"Corefile":        {"Domain": "d", "Forward": true, "Upstreams": []string{text}, "Forwards": nil, "Custom": "/c"},
			"haproxy.cfg": {"Servers": []map[string]string{{"Name": text, "Address": "a"}}, "Bind": "b", "Health": "h",
				"CA": "/ca", "Reuse": nil},
		} {
			if _, err := Render(name, data); err == nil || !strings.Contains(err.Error(), "character") {
				t.Errorf("%s with %q: got %v, want an error that names the character", name, text, err)
			}
		}
	}
}
