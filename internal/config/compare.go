package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// VersionSetting is the key of the Kubernetes version in [Settings].
const VersionSetting = "kubernetes"

// Settings splits what [Write] renders into single settings, so that two clusters can be compared. Keys are paths such
// as `pki.extra_sans["api.example.com"]`, and values are HCL. A node is one setting: see [NodeSetting].
func Settings(c *Cluster) (map[string]string, error) {
	text := Write(c)
	file, diagnostics := hclsyntax.ParseConfig(text, "the declaration", hcl.InitialPos)
	if diagnostics.HasErrors() {
		return nil, diagnostics
	}
	s := settings{text, map[string]string{}}
	for _, b := range file.Body.(*hclsyntax.Body).Blocks {
		switch b.Type {
		case "cluster":
			s.addBody("", b.Body)
		case "node":
			s.values[NodeSetting(b.Labels[0])] = s.source(b.Body.Range())
		default:
			s.addBlock("", b)
		}
	}
	return s.values, nil
}

// NodeSetting returns the key of a node in [Settings].
func NodeSetting(name string) string { return fmt.Sprintf("node %q", name) }

type settings struct {
	text   []byte
	values map[string]string
}

func (s settings) source(r hcl.Range) string {
	return strings.Join(strings.Fields(string(r.SliceBytes(s.text))), " ")
}

func (s settings) addBlock(prefix string, b *hclsyntax.Block) {
	path := prefix + b.Type
	for _, label := range b.Labels {
		path += " " + strconv.Quote(label)
	}
	if len(b.Body.Attributes) == 0 {
		s.values[path] = "{}"
	}
	s.addBody(path+".", b.Body)
}

func (s settings) addBody(prefix string, body *hclsyntax.Body) {
	for name, a := range body.Attributes {
		switch e := a.Expr.(type) {
		case *hclsyntax.ObjectConsExpr:
			s.addObject(prefix+name, e)
		case *hclsyntax.TupleConsExpr:
			for _, element := range e.Exprs {
				s.values[prefix+name+"["+s.source(element.Range())+"]"] = "true"
			}
		default:
			s.values[prefix+name] += s.source(e.Range()) // blocks without labels may repeat
		}
	}
	for _, b := range body.Blocks {
		s.addBlock(prefix, b)
	}
}

// addObject adds each entry of an object as a setting, and likewise those of the objects in it.
func (s settings) addObject(path string, object *hclsyntax.ObjectConsExpr) {
	for _, item := range object.Items {
		key := path + "[" + s.source(item.KeyExpr.Range()) + "]"
		if inner, ok := item.ValueExpr.(*hclsyntax.ObjectConsExpr); ok && len(inner.Items) > 0 {
			s.addObject(key, inner)
		} else {
			s.values[key] = s.source(item.ValueExpr.Range())
		}
	}
}
