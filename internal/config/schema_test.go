package config

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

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
			want := map[string]string{"variable.type": "Invalid type", "variable.default": "Reference in a fixed", "variable.description": "Reference in a fixed"}[where]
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

// TestReferenceExamples: the fenced HCL of docs/spec.md that stands by itself loads.
func TestReferenceExamples(t *testing.T) {
	operator(t)
	fence := regexp.MustCompile("(?s)```hcl\n(.*?)```")
	loaded := 0
	for _, m := range fence.FindAllStringSubmatch(string(read(t, "../../docs/spec.md")), -1) {
		text := m[1]
		if !strings.Contains(text, "cluster \"") {
			text += "cluster \"x\" {\n kubernetes = \"" + kubeversion.Default() + "\"\n endpoint = \"10.0.0.100:6443\"\n}\n"
		}
		if !strings.Contains(text, "load_balancer") {
			text += "load_balancer \"external\" {}\n"
		}
		if !strings.Contains(text, "control-plane") {
			text += "node \"a\" {\n role = \"control-plane\"\n address = \"10.0.0.99\"\n}\n"
		}
		if _, err := Read(source(t, text), LoadOptions{OnNode: true}); err != nil {
			t.Errorf("%s\n%v", text, err)
		}
		loaded++
	}
	if loaded < 8 {
		t.Errorf("found only %d examples", loaded)
	}
}
