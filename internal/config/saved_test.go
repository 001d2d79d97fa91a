package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"
)

// change turns a file into another way to save it.
type change func(text string) string

func replacing(pairs ...string) change { return strings.NewReplacer(pairs...).Replace }

func prefixed(prefix string) change { return func(text string) string { return prefix + text } }

func inUTF16(order unicode.Endianness) change {
	return func(text string) string {
		encoded, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n")) // any UTF-8 has one
		return encoded
	}
}

// encodings are the ways in which Windows saves any text.
var encodings = map[string]change{
	"byte order mark": prefixed("\ufeff"), "CRLF": replacing("\n", "\r\n"),
	"UTF-16LE": inUTF16(unicode.LittleEndian), "UTF-16BE": inUTF16(unicode.BigEndian),
}

// example reads a copy of the example that has file, with that file changed.
func example(t *testing.T, file string, edit change) (*Cluster, error) {
	t.Helper()
	dir := t.TempDir()
	paths, _ := filepath.Glob(filepath.Join("../../examples", filepath.Dir(file), "*"))
	for _, path := range paths {
		text := string(read(t, path))
		if filepath.Base(path) == filepath.Base(file) {
			text = edit(text)
		}
		write(t, filepath.Join(dir, filepath.Base(path)), []byte(text), 0o644)
	}
	if filepath.Dir(file) == "site" {
		return Read(filepath.Join(dir, "site.hcl"), LoadOptions{NoSSH: true, More: []string{filepath.Join(dir, "staging.hcl")}})
	}
	return Read(filepath.Join(dir, "cluster.hcl"), LoadOptions{NoSSH: true})
}

func checkSameExample(t *testing.T, file string, changes map[string]change) {
	t.Helper()
	want, err := example(t, file, replacing())
	if err != nil {
		t.Fatal(err)
	}
	for name, edit := range changes {
		if got, err := example(t, file, edit); err != nil {
			t.Errorf("%s, %s: %v", file, name, err)
		} else if diff := cmp.Diff(want, got, same()); diff != "" {
			t.Errorf("%s, %s (-want +got)\n%s", file, name, diff)
		}
	}
}

func TestExamplesAsPeopleSaveThem(t *testing.T) {
	for _, file := range []string{"site/site.hcl", "site/staging.csv", "ansible/inventory.yaml", "terraform/output.json"} {
		checkSameExample(t, file, encodings)
	}
	checkSameExample(t, "site/site.hcl", map[string]change{"CR": replacing("\n", "\r")})
	checkSameExample(t, "site/staging.csv", map[string]change{
		"empty rows":    replacing("\n", "\n,,,,,\n \n"),
		"empty top":     prefixed(",,,,,\n"),
		"empty columns": replacing("\n", ",,\n"),
		"spaces":        replacing(",", " , "),
		"capitals":      replacing("name,role", "Name,ROLE"),
	})
	checkSameExample(t, "ansible/inventory.yaml", map[string]change{
		"no vars":           replacing("  vars:\n    ansible_user: debian\n", ""),
		"empty vars":        replacing("    ansible_user: debian\n", ""),
		"a child group":     replacing("        node5:\n", "      children: {gpu: {hosts: {node5: }}}\n"),
		"a child by name":   replacing("        node5:\n", "      children: {gpu: }\n    gpu: {hosts: {node5: }}\n"),
		"only children":     replacing("      hosts:\n        node4:\n        node5:\n", "      children: {gpu: {hosts: {node4: , node5: }}}\n"),
		"groups at the top": replacing("  children:\n", "", "    kube_", "kube_"),
		"host in its group": replacing("    node5: {ansible_host: 10.0.0.22, ansible_port: 2222}\n", "", "node5:\n", "node5: {ansible_host: 10.0.0.22}\n"),
	})
	c, err := example(t, "ansible/inventory.yaml", replacing("        node4:\n        node5:\n", ""))
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Nodes) != 3 || c.Nodes[0].SSH.User != "debian" {
		t.Errorf("with an empty group: got %+v, want three nodes with the user debian", c.Nodes)
	}
}

func TestErrorsNameTheInventoryAndTheCause(t *testing.T) {
	const csv, yaml = "site/staging.csv", "ansible/inventory.yaml"
	for _, c := range []struct {
		file  string
		edit  change
		cause string
	}{
		{csv, replacing(",", ";"), "separated by semicolons"},
		{csv, replacing(",", "\t"), "separated by tabs"},
		{csv, replacing("\n", "\r"), "carriage return"},
		{csv, prefixed("Machines\n"), "remove any title"},
		{csv, prefixed("Machines,,,,,\n"), "remove any title"},
		{csv, replacing("rack-b", "Z\xfcrich"), "line 3 of staging.csv is not text in UTF-8"},
		{csv, replacing("name,", "host,"), `It has "address", "bmc", "host",`},
		{csv, replacing("address,", "ip,"), `It has "bmc", "ip",`},
		{csv, replacing("cp-2", "cp-1"), `the key "cp-1"`},
		{csv, replacing("10.30.0.12", "10.30.0"), "not an IP address"},
		{csv, func(string) string { return "" }, "it is empty"},
		{csv, func(string) string { return "name,role\n" }, "No control plane"},
		{yaml, replacing("kube_node", "workers"), "kube_node"},
		{yaml, replacing("{ansible_host: 10.0.0.22, ansible_port: 2222}", ""), "ansible_host"},
		{yaml, replacing("        node5:\n", "      children: {gpu: {children: {a100: {hosts: {node5: }}}}}\n"), "List the hosts of a100"},
		{yaml, replacing("  hosts:", "\thosts:"), "line 4"},
	} {
		_, err := example(t, c.file, c.edit)
		if err == nil || !strings.Contains(err.Error(), c.cause) || !strings.Contains(err.Error(), filepath.Base(c.file)) {
			t.Errorf("got %v\nwant an error with %q and %s", err, c.cause, c.file)
		}
	}
}

func TestOtherFilesAsWindowsSavesThem(t *testing.T) {
	const object = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: "
	files := map[string]string{
		"cluster.hcl": strings.Replace(one, "{ \n", "{\nmanifests = [\"objects.yaml\"]\n", 1) + `variable "text" {}
component "kube-apiserver" { files = { token-auth-file = "tokens.csv" } }
audit { policy = "policy.yaml" }
host { files = { "/etc/motd" = var.text } }
`,
		"vars.hcl":     "text = <<EOT\na\nb\nEOT\n",
		"objects.yaml": object + "a\n---\n" + object + "b\n",
		"tokens.csv":   "0123456789abcdef0123456789abcdef,ann,1\n",
		"policy.yaml":  "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n- level: None\n",
		"password":     "hunter2\n",
	}
	for name, edit := range encodings {
		dir := t.TempDir()
		for file, text := range files {
			write(t, filepath.Join(dir, file), []byte(edit(text)), 0o600)
		}
		c := load(t, filepath.Join(dir, "cluster.hcl"), LoadOptions{NoSSH: true, VarFiles: []string{filepath.Join(dir, "vars.hcl")}})
		if got := string(c.Hosts[0].Files["/etc/motd"].Content); got != "a\nb\n" {
			t.Errorf("%s: got the text %q, want a and b with plain line ends", name, got)
		}
		if got := string(c.Files["kube-apiserver"]["token-auth-file"].File.Content); !strings.HasPrefix(got, "0123") {
			t.Errorf("%s: got the tokens %q, want them to begin with 0123", name, got)
		}
		if objects, problems := c.ReadManifests(); len(objects) != 2 {
			t.Errorf("%s: got %d objects and %v, want 2", name, len(objects), problems)
		}
		if got, err := ReadPassword(filepath.Join(dir, "password")); got != "hunter2" {
			t.Errorf("%s: got the password %q and %v, want hunter2", name, got, err)
		}
	}
}

// TestALargeInventory has 2,500 machines, in a file of more than 256 KiB.
func TestALargeInventory(t *testing.T) {
	var hosts, group strings.Builder
	for i := range 2500 {
		fmt.Fprintf(&hosts, "    w-%d: {ansible_host: 10.1.%d.%d, node_labels: {rack: r%[2]d}, notes: %[4]s}\n", i, i/250, i%250+1, strings.Repeat("x", 60))
		fmt.Fprintf(&group, "        w-%d:\n", i)
	}
	dir := t.TempDir()
	inventory := replacing("  children:\n", hosts.String()+"  children:\n")(string(read(t, "../../examples/ansible/inventory.yaml")))
	write(t, filepath.Join(dir, "inventory.yaml"), []byte(inventory+group.String()), 0o644)
	text := append(read(t, "../../examples/ansible/cluster.hcl"), `network { pods = "10.128.0.0/12" }`...)
	if c := load(t, filepath.Join(dir, "cluster.hcl"), LoadOptions{NoSSH: true, Text: text}); len(c.Nodes) != 2505 {
		t.Errorf("got %d nodes, want 2505", len(c.Nodes))
	}
}

func TestTooManyNodes(t *testing.T) {
	refused(t, source(t, one+`node "w" {
  for_each = { for i, _ in setproduct(range(100), range(100)) : i => i }
  role     = "worker"
  address  = cidrhost("10.1.0.0/16", each.value)
}`), LoadOptions{NoSSH: true}, "Too many nodes", "10000")
}

func TestValuesThatCannotWork(t *testing.T) {
	for text, want := range map[string]string{
		`locals { a = pow(-1, 0.5) }`:           "no result for these numbers",
		`locals { a = log(-1, 2) }`:             "no result for these numbers",
		`locals { a = indent(-1, "a\nb") }`:     "no result for these numbers",
		`network { pods = "127.0.0.0/16" }`:     "loopback or multicast",
		`network { services = "224.0.0.0/16" }`: "loopback or multicast",
		`volumes { directory = "/srv/a$$b" }`:   "turns $$ into $",
	} {
		refused(t, source(t, one+text), LoadOptions{NoSSH: true}, want)
	}
}
