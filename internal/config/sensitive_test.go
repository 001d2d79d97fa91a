package config

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/hclfile"
)

const planted = "hunter2"

// sensitiveVariable declares var.s.
func sensitiveVariable(typ string) string {
	return fmt.Sprintf("variable \"s\" {\n  type = %s\n  sensitive = true\n}\n", typ)
}

func withPlanted() LoadOptions { return LoadOptions{Vars: map[string]string{"s": planted}} }

// refusedQuietly checks that the file is refused with want, and that neither form of the error has the planted value.
func refusedQuietly(t *testing.T, path string, opts LoadOptions, want string) {
	t.Helper()
	_, err := Read(path, opts)
	invalid, is := errors.AsType[*hclfile.Error](err)
	if !is || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
	document, err := json.Marshal(invalid)
	if err != nil {
		t.Fatal(err)
	}
	for _, shown := range []string{invalid.Error(), string(document)} {
		if strings.Contains(strings.ToLower(shown), planted) || strings.Contains(shown, base64.RawStdEncoding.EncodeToString([]byte(planted))) {
			t.Errorf("got the sensitive value in:\n%s", shown)
		}
	}
}

// TestSensitiveValueIsRefused: only the attributes that keep a secret take one, and no other quotes it.
func TestSensitiveValueIsRefused(t *testing.T) {
	operator(t)
	walk(Schema(), nil, func(b *hclfile.BlockType, path []string) {
		for _, a := range b.Attrs {
			where := strings.Join(path, ".") + "." + a.Name
			if b.Name == "variable" || where == "chart.values" {
				continue
			}
			isRefused := false
			for _, label := range []string{"vip", "node_local", "etcd", KubeProxy, ""} { // a label that suits every block
				_, err := Read(source(t, sensitiveVariable("string")+nest(path, label, a.Name+" = var.s")), withPlanted())
				said := fmt.Sprint(err)
				if strings.Contains(said, planted) {
					t.Errorf("%s: got the sensitive value in:\n%s", where, said)
				}
				isRefused = isRefused || strings.Contains(strings.ToLower(said), "sensitive") || strings.Contains(said, "Wrong type")
			}
			if !isRefused {
				t.Errorf("%s takes a sensitive value, want an error", where)
			}
		}
	})
}

func TestDerivedValuesAreSensitive(t *testing.T) {
	operator(t)
	for _, expression := range []string{
		`"a-${var.s}"`, `local.derived`, `base64encode(var.s)`, `sha256(var.s)`, `format("%q", var.s)`, `join(",", ["a", var.s])`,
		`jsonencode({ a = [var.s] })`, `yamlencode({ a = var.s })`, `replace("a", "a", var.s)`, `split("t", var.s)[0]`, `indent(2, var.s)`,
		`[for c in split("", var.s) : c][0]`, `"%{for c in split("", var.s)}${c}%{endfor}"`, `try(var.s, "a")`, `coalesce("", var.s)`,
		`true ? var.s : "a"`, `var.s == "a" ? "yes" : "no"`, `length(var.s)`, `keys({ (var.s) = 1 })[0]`, `one(toset([var.s]))`,
		`lookup({ a = var.s }, "a")`, `merge({ a = var.s }, {}).a`, `formatlist("%s", [var.s])[0]`, `setproduct([var.s], ["a"])[0][0]`,
		`templatefile("a.tpl", { a = var.s })`, `csvdecode("a\n${var.s}")[0].a`, `([{ a = var.s }][*].a)[0]`, `sensitive("a")`,
		`flatten([[var.s]])[0]`, `zipmap(["a"], [var.s]).a`, `tostring(var.s)`, `tolist([var.s])[0]`, `tomap({ a = var.s }).a`,
	} {
		t.Run(expression, func(t *testing.T) {
			path := source(t, one+sensitiveVariable("string")+"locals { derived = upper(var.s) }\n"+
				`component "etcd" { flags = { log-level = `+expression+" } }\n")
			write(t, filepath.Join(filepath.Dir(path), "a.tpl"), []byte("${a}"), 0o644)
			refusedQuietly(t, path, withPlanted(), `Sensitive value in "flags"`)
		})
	}
	path := source(t, one+sensitiveVariable("string")+`component "etcd" { flags = { log-level = nonsensitive(var.s) } }`)
	if got := load(t, path, withPlanted()).Flags["etcd"]["log-level"]; got != planted {
		t.Errorf("nonsensitive gives %q, want %q", got, planted)
	}
}

func TestErrorsHideSensitiveValues(t *testing.T) {
	operator(t)
	local := func(expression string) string {
		return sensitiveVariable("string") + "locals { a = " + expression + " }\n"
	}
	for name, test := range map[string]struct{ text, value, varFile, want string }{
		"function":         {text: local(`tonumber(var.s)`), value: planted, want: "Invalid function argument"},
		"derived argument": {text: local(`cidrhost(upper(var.s), 1)`), value: planted, want: "Invalid function argument"},
		"path":             {text: local(`file(var.s)`), value: planted, want: "Invalid function argument"},
		"loop":             {text: local(`[for x in split(",", var.s) : x + 1]`), value: planted, want: "Invalid operand"},
		"call in a loop":   {text: local(`[for x in split(",", var.s) : upper(x, x)]`), value: planted, want: "expects only 1"},
		"keys":             {text: local(`{ for x in [1, 2] : var.s => x }`), value: planted, want: "Duplicate object key"},
		"missing key":      {text: sensitiveVariable("map(number)") + "locals { a = var.s.b }\n", value: "{ hunter2 = 1 }", want: "Missing map element"},
		"function's mark":  {text: local(`tonumber(sensitive(join("", ["hun", "ter2"])))`), value: "a", want: "Invalid function argument"},
		"type":             {text: sensitiveVariable("number"), value: `"hunter2"`, want: "Wrong type for variable"},
		"type of an entry": {text: sensitiveVariable("map(number)"), value: `{ hunter2 = [] }`, want: "Wrong type for variable"},
		"no quotes":        {text: sensitiveVariable("list(string)"), value: planted, want: "Reference in a fixed value"},
		"call":             {text: sensitiveVariable("list(string)"), value: planted + "()", want: "Call to unknown function"},
		"syntax":           {text: sensitiveVariable("list(string)"), value: `["hunter2"`, want: "on --var s line 1"},
		"misspelt name":    {text: `variable "t" { default = 1 }`, value: planted, want: `Unknown variable "s"`},
		"default":          {text: "variable \"s\" {\n type = number\n default = \"hunter2\"\n sensitive = true\n}\n", want: "Wrong type for variable"},
		"bad sensitive": {
			text: "variable \"s\" {\n type = number\n default = \"hunter2\"\n sensitive = \"yes\"\n}\n", want: `Wrong type for "sensitive"`},
		"file":             {text: sensitiveVariable("number"), varFile: `s = "hunter2"`, want: "Wrong type for variable"},
		"syntax of a file": {text: sensitiveVariable("string"), varFile: `s = "hunter2`, want: "vars line 1"},
		"name in a file":   {text: sensitiveVariable("string"), varFile: `z = "hunter2"`, want: `Unknown variable "z"`},
		"JSON":             {text: sensitiveVariable("string"), varFile: `{"s": hunter2}`, want: "Invalid JSON keyword"},
		"for_each": {text: sensitiveVariable("string") + "node \"w\" {\n for_each = toset([var.s])\n role = \"worker\"\n address = \"10.0.0.1\"\n}\n",
			value: planted, want: `Sensitive value in "for_each"`},
		"each.value": {text: sensitiveVariable("string") + "node \"w\" {\n for_each = { a = var.s }\n role = \"worker\"\n address = each.value\n}\n",
			value: planted, want: `Sensitive value in "address"`},
		"password as a path": {text: sensitiveVariable("string") + "ssh { sudo_password_file = var.s }\n", value: planted, want: "not the secret itself"},
		"content as a source": {text: sensitiveVariable("string") + `host { files = { "/etc/a" = var.s } }`,
			value: "~" + planted, want: `write { content = "TEXT" }`},
		"path of a host file": {text: sensitiveVariable("string") + `host { files = { (var.s) = "a\n" } }`, value: planted, want: "Sensitive paths"},
		"public mode": {text: sensitiveVariable("string") + `host { files = { "/etc/a" = { content = var.s, mode = "0644" } } }`,
			value: planted, want: "lets every user of the machine read"},
	} {
		t.Run(name, func(t *testing.T) {
			var opts LoadOptions
			if test.value != "" {
				opts.Vars = map[string]string{"s": test.value}
			}
			if test.varFile != "" {
				file := filepath.Join(t.TempDir(), "vars")
				if strings.HasPrefix(test.varFile, "{") {
					file += ".json"
				}
				write(t, file, []byte(test.varFile), 0o644)
				opts.VarFiles = []string{file}
			}
			refusedQuietly(t, source(t, one+test.text), opts, test.want)
		})
	}
}

func TestSensitiveSourceOfSecret(t *testing.T) {
	operator(t)
	path := source(t, one+sensitiveVariable("string")+"ssh { sudo_password_file = var.s }\n")
	file := filepath.Join(filepath.Dir(path), planted)
	write(t, file, []byte("password"), 0o600)
	if got := load(t, path, withPlanted()).SSH.SudoPasswordFile; got != file {
		t.Errorf("got %q, want %q", got, file)
	}
}

func TestModeOfHostFile(t *testing.T) {
	operator(t)
	for entry, want := range map[string]uint32{
		`"public"`:                                             0o644,
		`"private"`:                                            0o600,
		`{ source = "group" }`:                                 0o600,
		`{ source = "private", mode = "0644" }`:                0o644,
		`{ content = file("public") }`:                         0o644,
		`{ content = file("private") }`:                        0o600,
		`"a = ${local.private}\n"`:                             0o600,
		`{ content = templatefile("private", {}) }`:            0o600,
		`{ content = templatefile("public", { a = var.s }) }`:  0o600,
		`{ content = var.inPrivateFile }`:                      0o600,
		`{ content = base64encode(var.s) }`:                    0o600,
		`{ content = var.s, mode = "0750" }`:                   0o750,
		`{ content = nonsensitive(var.s) }`:                    0o644,
		`true ? { content = var.s } : { content = "nothing" }`: 0o600,
	} {
		t.Run(entry, func(t *testing.T) {
			path := source(t, one+sensitiveVariable("string")+"variable \"inPrivateFile\" {}\nlocals { private = file(\"private\") }\n"+
				`host { files = merge(true ? { "/etc/beside" = "a\n" } : {}, { "/etc/a" = `+entry+" }) }\n")
			at := func(name string) string { return filepath.Join(filepath.Dir(path), name) }
			write(t, at("public"), []byte("a"), 0o644)
			write(t, at("group"), []byte("a"), 0o640)
			write(t, at("private"), []byte(`inPrivateFile = "a"`), 0o600)
			opts := withPlanted()
			opts.VarFiles = []string{at("private")}
			c := load(t, path, opts)
			if files := c.Hosts[0].Files; files["/etc/a"].Mode != want || files["/etc/beside"].Mode != 0o644 {
				t.Errorf("got the modes %04o and %04o, want %04o and 0644", files["/etc/a"].Mode, files["/etc/beside"].Mode, want)
			}
			if text := string(Write(c)); strings.Contains(text, planted) {
				t.Errorf("got the sensitive value in the declaration:\n%s", text)
			}
		})
	}
}

// Under a strict umask, an inventory is private, too.
func TestPrivateFileFeedsAnySetting(t *testing.T) {
	operator(t)
	path := source(t, one+`locals { rows = csvdecode(file("nodes.csv")) }
node "w" {
  for_each = { for row in local.rows : row.name => row }
  role     = "worker"
  address  = each.value.address
  labels   = { (local.rows[0].name) = format("%s", each.key) }
}
containerd { config = { (local.rows[0].name) = { level = "info" } } }
`)
	write(t, filepath.Join(filepath.Dir(path), "nodes.csv"), []byte("name,address\ndebug,10.0.0.21\n"), 0o600)
	if w := load(t, path, LoadOptions{}).Workers(); len(w) != 1 || w[0].Labels["debug"] != "debug" {
		t.Errorf("got the workers %+v, want one with the label debug=debug", w)
	}
}

func TestSensitiveValuesOfChart(t *testing.T) {
	operator(t)
	for _, test := range []struct {
		typ, value, text string
		isOpaque         bool
	}{
		{"string", planted, planted, false}, {"string", "1234", "1234", true}, {"number", "1234", "1234", true},
		{"map(string)", `{ ann = "hunter2" }`, planted, true},
	} {
		path := source(t, one+sensitiveVariable(test.typ)+"chart \"db\" {\n source = \"db\"\n namespace = \"db\"\n values = { a = var.s, b = 2 }\n}\n")
		c := load(t, path, LoadOptions{Vars: map[string]string{"s": test.value}})
		chart, want := c.Charts[0], []string{test.text}
		if chart.IsOpaque != test.isOpaque || !slices.Equal(chart.Sensitive, want) || !slices.Equal(c.Sensitive(), want) {
			t.Errorf("%s %s: got opaque %t, texts %q and %q; want %t and %q", test.typ, test.value, chart.IsOpaque, chart.Sensitive, c.Sensitive(), test.isOpaque, want)
		}
	}
}
