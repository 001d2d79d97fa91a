package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// validated reads text as the command validate does. var.x is x.
func validated(text, x string) (*Cluster, error) {
	text += "\nvariable \"x\" {}\n"
	return Read("cluster.hcl", LoadOptions{NoSSH: true, Text: []byte(text), Vars: map[string]string{"x": x}})
}

// checkStored fails the test unless the declaration of c reads back as c.
func checkStored(t *testing.T, what string, c *Cluster) {
	t.Helper()
	back, err := ReadStored("it", Write(c), LoadOptions{Stored: true})
	if err != nil {
		t.Errorf("%s is valid, but: %v", what, err)
	} else if diff := cmp.Diff(c, back, same()); diff != "" {
		t.Errorf("%s became another cluster (-file +stored)\n%s", what, diff)
	}
}

// provider is a cluster with further settings in an oidc block, whose texts may be any.
func provider(settings string) string {
	return one + "oidc \"a\" {\n issuer = \"https://a\"\n" + settings + "\n}\n"
}

// TestEveryTextIsStoredOrRefused appends odd text to each quoted value, key and label of a file that sets everything.
func TestEveryTextIsStoredOrRefused(t *testing.T) {
	odd := []string{"\n", "\r\t\x00\x1b", "\u202e\ufeff", `${a}%{b}"\`, " ", "e\u0301", "\xff"}
	text := strings.NewReplacer("\"LB\"", `"vip"`, "SETTINGS", `interface = "eth1"`,
		"  s3 {\n", "  s3 {\ncredentials = \"s3\"\n", `"md5"`, "\"md5\"\npassword_file = \"bgp\"",
		`"robot$puller"`, "\"robot\"\npassword_file = \"registry\"",
	).Replace(everything)
	blocks := strings.SplitAfter(text, "\n}\n")
	last, accepted := len(blocks)-2, 0
	for i, block := range blocks {
		rest := ""
		for _, needed := range []int{0, 1, last} { // cluster, load_balancer and node
			if needed != i {
				rest += blocks[needed]
			}
		}
		if _, err := validated(block+rest, ""); err != nil {
			t.Error(err)
		}
		tokens, _ := hclsyntax.LexConfig([]byte(block), "it", hcl.InitialPos)
		for j, token := range tokens {
			if token.Type != hclsyntax.TokenCQuote {
				continue
			}
			at := token.Range.Start.Byte
			for _, x := range odd {
				changed := block[:at] + "${var.x}" + block[at:]
				if tokens[j+1].Type == hclsyntax.TokenOBrace { // a label takes no variable
					changed = block[:at] + strings.Trim(strings.ReplaceAll(fmt.Sprintf("%+q", x), `\x`, `\u00`), `"`) + block[at:]
				}
				what := fmt.Sprintf("%q after %q", x, block[strings.LastIndex(block[:at], "\n")+1:at])
				c, err := validated(changed+rest, x)
				if err == nil {
					accepted++
					checkStored(t, what, c)
				} else if !strings.Contains(err.Error(), " line ") {
					t.Errorf("%s: got %v, want an error with a place", what, err)
				}
			}
		}
	}
	if accepted < 30 {
		t.Errorf("got %d valid files, want at least 30", accepted)
	}
}

func TestAnyTextAndKeyIsStored(t *testing.T) {
	texts := slices.Concat(hostile, []string{"true", "if", "in", "1", "-", "a", " a", "a ", "a\t", "\ufeffa", "a\u200d", "a#", "a/**/", "\U000e0001"})
	words := []string{""}
	for range 4 { // all words of up to four of these
		var longer []string
		for _, word := range words {
			for _, sign := range "$%{~\\\"\né" {
				longer = append(longer, word+string(sign))
			}
		}
		words, texts = longer, append(texts, longer...)
	}
	c, err := validated(provider(`client_ids = ["a"]`), "")
	if err != nil {
		t.Fatal(err)
	}
	c.OIDC[0].RequiredClaims = map[string]string{}
	for _, text := range texts {
		c.OIDC[0].RequiredClaims[text] = text
	}
	checkStored(t, "every text", c)
}

func TestOddValuesAreStored(t *testing.T) {
	for _, value := range []string{
		"-0", "-0.1", "1e19", "1e308", "-1e308", `tonumber("5e-324")`, "9223372036854775807", "-9223372036854775808", "1 / 3",
		"[[], {}, [{ null = true }]]",
		fmt.Sprintf("jsondecode(%q)", strings.Repeat(`{"a":[`, 45)+strings.Repeat("]}", 45)),
	} {
		c, err := validated(one+"containerd {\n config = { a = "+value+" }\n}\n", "")
		if err != nil {
			t.Errorf("%s: %v", value, err)
			continue
		}
		if got := reload(t, Write(c)).Containerd[0].Config; !reflect.DeepEqual(got, c.Containerd[0].Config) { // cmp takes too long
			t.Errorf("%s: got %v, want %v", value, got, c.Containerd[0].Config)
		}
	}
	policy := `{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None, users: ["e\u0301"]}]}` + "\n"
	c, err := validated(one+"audit { policy = var.x }\n", policy)
	if err != nil {
		t.Fatal(err)
	}
	checkStored(t, "a policy with a combining accent", c)
}

// TestWhatCannotBeStoredIsRefused lets the writer and the reader disagree, as a mistake in either would.
func TestWhatCannotBeStoredIsRefused(t *testing.T) {
	for want, spoil := range map[string]func(*Cluster){
		"Bad client":    func(c *Cluster) { c.OIDC[0].ClientIDs = []string{""} },
		"another value": func(c *Cluster) { c.Nodes[0].DataDirectory = "/a/" },
	} {
		opts := LoadOptions{NoSSH: true, Text: []byte(provider(`client_ids = ["a"]`))}
		r := opts.reader("cluster.hcl")
		c := assemble(r, "cluster.hcl", opts)
		spoil(c)
		proveStorable(r, c, opts)
		place := map[string]string{"Bad client": `client_ids = ["a"]`, "another value": `node "cp-1"`}[want]
		if got := fmt.Sprint(r.Err()); !strings.Contains(got, want) || !strings.Contains(got, place) {
			t.Errorf("got %s, want %q at %s", got, want, place)
		}
	}
}

func TestTooLargeADeclarationIsRefused(t *testing.T) {
	path := source(t, provider("client_ids = [for i in range(11) : format(\"%0100000d\", i)]"))
	refused(t, path, LoadOptions{NoSSH: true}, "Declaration too large", "1000 KiB", "client_ids =")
	refused(t, path, LoadOptions{OnNode: true}, "Declaration too large")
	// A cluster that has it already must stay in reach, and its backups must open.
	operator(t)
	checkStored(t, "a large declaration", load(t, path, LoadOptions{SkipSecrets: true}))
}

// TestEarlierDeclarationsAreRead has values as earlier versions wrote them, and could not read them.
func TestEarlierDeclarationsAreRead(t *testing.T) {
	text := provider("client_ids = [\"kubernetes\\n\", \"\\u001b\"]\nrequired_claims = {\n    \ufeffhd = \"a\"\n}") +
		"containerd {\n config = {\n a = " + strings.Repeat("[", 300) + strings.Repeat("]", 300) +
		"\n b = 0." + strings.Repeat("0", 323) + "5\n}\n}\n"
	got := reload(t, []byte(text)).OIDC[0]
	if !slices.Equal(got.ClientIDs, []string{"kubernetes\n", "\x1b"}) || got.RequiredClaims["\ufeffhd"] != "a" {
		t.Errorf("got %q and %q, want the texts as they were written", got.ClientIDs, got.RequiredClaims)
	}
}

func TestLimitsAreDocumented(t *testing.T) {
	doc := string(read(t, "../../docs/manual/limits.md"))
	for _, want := range []string{
		fmt.Sprintf("| Nodes | %d.", maxNodes),
		fmt.Sprintf("addresses | %d KiB", maxDeclaration>>10),
		fmt.Sprintf("in a backup | %d MiB", maxStored>>20),
		fmt.Sprintf("`known_hosts` | %d MiB", maxKnownHosts>>20),
		fmt.Sprintf("`oidc` blocks | %d |", maxProviders),
	} {
		if !strings.Contains(doc, want) {
			t.Errorf("docs/manual/limits.md lacks %q", want)
		}
	}
}
