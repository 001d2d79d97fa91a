package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// walk visits every block type with the names of the blocks around it.
func walk(t *hclfile.BlockType, parents []string, visit func(t *hclfile.BlockType, path []string)) {
	for _, b := range t.Blocks {
		path := append(append([]string{}, parents...), b.Name)
		visit(b, path)
		walk(b, path, visit)
	}
}

// TestEveryAttributeIsRead sets each attribute to an expression that fails, and expects to hear of it:
// an attribute that is accepted and then ignored would be a lie.
func TestEveryAttributeIsRead(t *testing.T) {
	operator(t)
	walk(Schema(), nil, func(b *hclfile.BlockType, path []string) {
		for _, a := range b.Attrs {
			where := strings.Join(path, ".") + "." + a.Name
			// Types of variables are keywords, and their values refer to nothing.
			want := map[string]string{"variable.type": "Invalid type", "variable.default": "Reference in a fixed", "variable.description": "Reference in a fixed",
				"variable.sensitive": "Reference in a fixed"}[where]
			if want == "" {
				want = `Unknown variable "nowhere"`
			}
			found := false
			for _, label := range []string{"vip", "node_local", "etcd", KubeProxy, ""} { // a label that suits every block
				_, err := Read(source(t, nest(path, label, a.Name+" = var.nowhere")), LoadOptions{})
				found = found || err != nil && strings.Contains(err.Error(), want)
			}
			if !found {
				t.Errorf("%s is not read", where)
			}
		}
	})
}

// TestValuesOfOtherTypes sets each attribute to values of every type. An attribute takes them or refuses them with their line.
func TestValuesOfOtherTypes(t *testing.T) {
	operator(t)
	walk(Schema(), nil, func(b *hclfile.BlockType, path []string) {
		for _, a := range b.Attrs {
			for _, value := range []string{"5", "-0.5", "true", `"text"`, `""`, `["a", 1]`, "[]", "[null]", `{ a = "b" }`, "{}", "null", `"${null}"`} {
				_, err := Read(source(t, nest(path, "vip", a.Name+" = "+value)), LoadOptions{})
				if err != nil && !strings.Contains(err.Error(), " line ") {
					t.Errorf("%s.%s = %s: no line is named: %v", strings.Join(path, "."), a.Name, value, err)
				}
			}
		}
	})
}

// nest writes the blocks of path inside each other, with a setting in the innermost.
func nest(path []string, label, setting string) string {
	inner := setting + "\n"
	t := Schema()
	var heads []string
	for _, name := range path {
		t = t.Block(name)
		head := name
		if t.Label != "" && label != "" {
			head = fmt.Sprintf("%s %q", name, label)
		}
		heads = append(heads, head)
	}
	for i := len(heads) - 1; i >= 0; i-- {
		inner = heads[i] + " {\n" + inner + "}\n"
	}
	return inner
}

// TestReference: docs/spec.md has a heading for every block, below it a row for every attribute, and no
// other row. A node's ssh block is described as what it adds to the file's.
func TestReference(t *testing.T) {
	doc := read(t, "../../docs/spec.md")
	sections := map[string][]byte{}
	for _, part := range bytes.Split(doc, []byte("\n## "))[1:] {
		head, body, _ := bytes.Cut(part, []byte("\n"))
		sections[strings.ReplaceAll(string(head), "`", "")] = body
	}
	row := regexp.MustCompile("(?m)^\\| `([a-z_]+)` \\|")
	walk(Schema(), nil, func(b *hclfile.BlockType, path []string) {
		name := strings.Join(path, " › ")
		want := b.AttributeNames()
		switch name {
		case "node › ssh":
			want = []string{"direct"}
		case "node › ssh › bastion":
			return
		}
		body, ok := sections[name]
		if !ok {
			t.Errorf("docs/spec.md has no heading %q", name)
			return
		}
		var got []string
		for _, m := range row.FindAllSubmatch(body, -1) {
			got = append(got, string(m[1]))
		}
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(want, got) {
			t.Errorf("docs/spec.md: rows of %s are %v, want %v", name, got, want)
		}
	})
}

var (
	hclExample = regexp.MustCompile("(?s)```hcl\n(.*?)```")
	// hclElsewhere finds the head of a block in an indented example.
	hclElsewhere = regexp.MustCompile(`(?m)^\n {4,}[a-z_]+( "[^"]*")? \{.*`)
)

// TestExamplesInDocuments loads every HCL example of the README and the manual. It adds the blocks that a fragment
// lacks. The files that an example names need not exist.
func TestExamplesInDocuments(t *testing.T) {
	operator(t)
	pages, err := filepath.Glob("../../docs/manual/*.md")
	if err != nil {
		t.Fatal(err)
	}
	loaded := 0
	for _, page := range append(pages, "../../docs/spec.md", "../../README.md") {
		content := string(read(t, page))
		for _, head := range hclElsewhere.FindAllString(regexp.MustCompile("(?s)```.*?```").ReplaceAllString(content, ""), -1) {
			t.Errorf("%s: %q is not tested: fence it with ```hcl", page, strings.TrimSpace(head))
		}
		for _, m := range hclExample.FindAllStringSubmatch(content, -1) {
			path := source(t, completeExample(m[1]))
			_, onNode := Load(path, LoadOptions{OnNode: true}) // it may select nodes that it does not show
			_, whole := Load(path, LoadOptions{NoSSH: true})
			if hasOtherErrors(onNode) && hasOtherErrors(whole) {
				t.Errorf("%s:\n%s%v", page, m[1], whole.Errs())
			}
			loaded++
		}
	}
	if loaded < 8 {
		t.Errorf("found only %d examples", loaded)
	}
}

// hasOtherErrors reports whether diagnostics have an error that is not about a missing file.
func hasOtherErrors(diagnostics hcl.Diagnostics) bool {
	return slices.ContainsFunc(diagnostics.Errs(), func(err error) bool {
		return !strings.Contains(err.Error(), "no such file") && !strings.Contains(err.Error(), "does not exist")
	})
}

func completeExample(text string) string {
	if !strings.Contains(text, "load_balancer") && (!strings.Contains(text, "cluster \"") || strings.Contains(text, "endpoint")) {
		text += "load_balancer \"external\" {}\n"
	}
	if !strings.Contains(text, "cluster \"") {
		text += "cluster \"x\" {\n kubernetes = \"" + kubeversion.Default() + "\"\n endpoint = \"10.0.0.100:6443\"\n}\n"
	}
	if !strings.Contains(text, "\"control-plane\"") {
		text += "node \"a\" {\n role = \"control-plane\"\n address = \"10.0.0.99\"\n}\n"
	}
	return text
}
