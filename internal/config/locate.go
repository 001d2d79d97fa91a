package config

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// Locator finds the lines of the operator's files that give settings their values.
type Locator map[string]hcl.Range

// Locator returns the [Locator] of c's files.
func (c *Cluster) Locator() Locator {
	l := Locator{}
	for _, text := range c.texts { // the reader has changed its own syntax trees
		file, _ := hclsyntax.ParseConfig(text.Content, text.Path, hcl.InitialPos) // it has parsed before
		for _, b := range file.Body.(*hclsyntax.Body).Blocks {
			if b.Type == "cluster" {
				l.addBody(file, "", b.Body)
			} else {
				l.addBlock(file, "", b)
			}
		}
	}
	for _, n := range c.Nodes { // for_each makes up their names
		l.add(NodeSetting(n.Name), n.Range)
	}
	return l
}

// Place returns "FILE:LINE" for a key of [Settings], or "" if no line sets it. For an entry of a map or a list that an
// expression computes, it is the line of that expression.
func (l Locator) Place(key string) string {
	for key = unquoted(key); ; {
		if at, found := l[key]; found {
			return fmt.Sprintf("%s:%d", at.Filename, at.Start.Line)
		}
		last := strings.LastIndex(key, "[")
		if last < 0 {
			return ""
		}
		key = key[:last]
	}
}

// unquoted makes the ways to write a key or a label equal.
func unquoted(path string) string { return strings.ReplaceAll(path, `"`, "") }

func (l Locator) add(path string, at hcl.Range) { l[unquoted(path)] = at }

func (l Locator) addBlock(file *hcl.File, prefix string, b *hclsyntax.Block) {
	path := prefix + strings.Join(append([]string{b.Type}, b.Labels...), " ")
	l.add(path, b.TypeRange)
	l.addBody(file, path+".", b.Body)
}

func (l Locator) addBody(file *hcl.File, prefix string, body *hclsyntax.Body) {
	for name, a := range body.Attributes {
		l.add(prefix+name, a.NameRange)
		l.addParts(file, prefix+name, a.Expr)
	}
	for _, b := range body.Blocks {
		l.addBlock(file, prefix, b)
	}
}

func (l Locator) addParts(file *hcl.File, path string, value hclsyntax.Expression) {
	addPart := func(name hcl.Expression) string {
		part := path + "[" + string(name.Range().SliceBytes(file.Bytes)) + "]"
		l.add(part, name.Range())
		return part
	}
	switch value := value.(type) {
	case *hclsyntax.ObjectConsExpr:
		for _, item := range value.Items {
			l.addParts(file, addPart(item.KeyExpr), item.ValueExpr)
		}
	case *hclsyntax.TupleConsExpr:
		for _, element := range value.Exprs {
			addPart(element)
		}
	}
}
