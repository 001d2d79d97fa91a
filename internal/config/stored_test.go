package config

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// stored is what Write made of a cluster with one node, with something changed in it.
func stored(old, changed string) []byte {
	var text = `cluster "a" {
  kubernetes = "` + kubeversion.Default() + `"
  endpoint   = "10.0.0.1:6443"
}
node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
}
`
	if !strings.Contains(text, old) {
		panic(old)
	}
	return []byte(strings.Replace(text, old, changed, 1))
}

// TestStoredIsNotEvaluated gives ReadStored what an attacker would write: each must be refused, with its line and without a word of what it
// would have given.
func TestStoredIsNotEvaluated(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "ca.key")
	write(t, secret, []byte("hunter2"), 0o600)
	t.Setenv("SLIPWAY_VAR_x", "hunter2")
	endpoint, node := `"10.0.0.1:6443"`, "node \"cp\" {"
	for name, c := range map[string]struct {
		text []byte
		want string
	}{
		"a file":             {stored(endpoint, fmt.Sprintf("file(%q)", secret)), "line 3, endpoint in cluster: Not a literal"},
		"a file in a text":   {stored(endpoint, fmt.Sprintf(`"x${file(%q)}"`, secret)), "line 3, endpoint in cluster: Not a literal"},
		"a file in a key":    {stored(node, fmt.Sprintf("%s\nlabels = { (file(%q)) = \"x\" }", node, secret)), "line 6, labels in node: Not a literal"},
		"a file in a list":   {stored(node, fmt.Sprintf("%s\ntaints = [\"a:NoSchedule\", file(%q)]", node, secret)), "line 6, taints in node: Not a literal"},
		"a file elsewhere":   {append(stored("", ""), fmt.Appendf(nil, "nonsense {\n x { y = [file(%q)] }\n}\n", secret)...), "line 10: Not a literal"},
		"whether a file is":  {stored(endpoint, fmt.Sprintf("fileexists(%q) ? \"10.0.0.1:6443\" : \"hunter2\"", secret)), "Not a literal"},
		"a directive":        {stored(endpoint, `"%{ if true }hunter2%{ endif }"`), "Not a literal"},
		"a lone template":    {stored(endpoint, `"${"hunter2"}"`), "Not a literal"},
		"the environment":    {append(stored(endpoint, "var.x"), "variable \"x\" {}\n"...), "line 3, endpoint in cluster: Not a literal"},
		"a variable":         {append(stored("", ""), "variable \"x\" {}\n"...), "line 9, variable: Unknown block"},
		"a variable's value": {append(stored("", ""), "variable \"x\" { default = \"hunter2\" }\n"...), "line 9, variable: Unknown block"},
		"locals":             {append(stored("", ""), "locals { x = \"hunter2\" }\n"...), "line 9, locals: Unknown block"},
		"a loop":             {stored(node, node+"\nfor_each = { hunter2 = \"x\" }"), "line 6, for_each in node: Unknown attribute"},
		"a comprehension":    {stored(node, node+"\ntaints = [for x in [\"hunter2\"] : x]"), "Not a literal"},
		"a calculation":      {append(stored("", ""), "etcd { quota_gib = 1 + 1 }\n"...), "line 9, quota_gib in etcd: Not a literal"},
		"nothing":            {stored(endpoint, "null"), "Not a literal"},
		"a terminal's":       {stored(endpoint, `"\u001b]0;hunter2\u0007"`), "Not a literal"},
		"hidden text":        {stored(endpoint, `"hunter2\u202e"`), "Not a literal"},
		"an SSH key":         {append(stored("", ""), fmt.Appendf(nil, "ssh { private_key = %q }\n", secret)...), "line 9, ssh: Unknown block"},
		"a node's SSH key":   {stored(node, fmt.Sprintf("%s\nssh { private_key = %q }", node, secret)), "line 6, ssh: Unknown block"},
		"a bundle":           {stored(endpoint, fmt.Sprintf("%s\nbundle = %q", endpoint, secret)), "line 4, bundle in cluster: Unknown attribute"},
		"a state directory":  {stored(endpoint, fmt.Sprintf("%s\nstate = %q", endpoint, secret)), "line 4, state in cluster: Unknown attribute"},
		"a provider's CA":    {append(stored("", ""), fmt.Appendf(nil, "oidc \"a\" {\nissuer = \"https://a\"\nclient_ids = [\"b\"]\nca = %q\n}\n", secret)...), "line 12, ca in oidc: Bad path"},
		"no HCL":             {stored(endpoint, `"hunter2`), "Not HCL"},
		"too much":           {[]byte(strings.Repeat("#hunter2\n", maxStored/9+1)), "larger than 1024 KiB"},
		"nothing at all":     {nil, "line 1: No cluster block"},
	} {
		got, err := ReadStored("it", c.text, LoadOptions{Vars: map[string]string{"x": "hunter2"}, VarFiles: []string{secret}})
		var told *exit.Error
		if !errors.As(err, &told) || !strings.Contains(told.Error(), " cannot be used: ") || got != nil {
			t.Errorf("%s: %+v, %v", name, got, err)
			continue
		}
		if text := fmt.Sprintf("%v %+v %#v", err, err, told); !strings.Contains(text, c.want) || strings.Contains(text, "hunter2") || strings.Contains(text, "ca.key") || strings.ContainsAny(err.Error(), "\n\x1b") {
			t.Errorf("%s: want %q, and nothing of the text: %s", name, c.want, text)
		}
	}
	c, err := ReadStored("it", append(stored("", ""), "# hunter2\n"...), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if said := c.Refuse(Objection{At: c.Places.Kubernetes, Summary: "Older than before", Detail: "Upgrade it."}).Error(); said != "Error: Older than before\n\n  on it line 2:\n\nUpgrade it." {
		t.Errorf("what is wrong with it later: %q", said)
	}
}

// TestWhatIsWrittenIsLiteral: whatever stands in a value, it is written so that it stays a value.
func TestWhatIsWrittenIsLiteral(t *testing.T) {
	operator(t)
	before := load(t, source(t, one), LoadOptions{})
	for _, value := range hostile {
		checkWritten(t, before, value)
	}
}

// hostile are texts that mean something to HCL.
var hostile = []string{`${file("/etc/passwd")}`, `%{ if true }x%{ endif }`, `$${x}`, `$$${x}`, `$$$${x}`, `%%{x}`, `%%%{x}`, `$%{x}`, `"`, `\`, `\"`, `\${x}`, "~}", "<<EOT", "$", "%", "${", "for", "null", "#", "ä"}

// checkWritten writes c with a text as the value of a flag and, where it can be one, as a label's key, and reads it back as data.
func checkWritten(t *testing.T, c *Cluster, value string) {
	t.Helper()
	changed := *c
	changed.Flags = map[string]map[string]string{"etcd": {"x": value}}
	if len(content.IsLabelKey(value)) == 0 {
		changed.Nodes = slices.Clone(c.Nodes)
		changed.Nodes[0].Labels = map[string]string{value: "x"}
	}
	text := Write(&changed)
	got, err := ReadStored("it", text, LoadOptions{})
	if !hclfile.Printable(value) {
		if err == nil {
			t.Errorf("%q was taken", value)
		}
		return
	}
	if err != nil || got.Flags["etcd"]["x"] != value || !maps.Equal(got.Nodes[0].Labels, changed.Nodes[0].Labels) {
		t.Errorf("%q became %+v, %v\n%s", value, got, err, text)
	}
}

// FuzzWrite looks for more of them.
func FuzzWrite(f *testing.F) {
	for _, value := range hostile {
		f.Add(value)
	}
	c, err := ReadStored("it", stored("", ""), LoadOptions{})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if utf8.ValidString(value) && cty.StringVal(value).AsString() == value { // no other comes out of a file
			checkWritten(t, c, value)
		}
	})
}

// Looking up a name in ~/.ssh/config can run commands.
func TestStoredNamesAreNoSSHAliases(t *testing.T) {
	c, err := ReadStored("stored", stored("", ""), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if alias := c.Nodes[0].SSH.Alias; alias != "" {
		t.Errorf("the alias is %q", alias)
	}
}
