package hclfile

import (
	"slices"

	"github.com/zclconf/go-cty/cty"
)

// BlockType is the shape of one kind of block.
type BlockType struct {
	Name   string
	Label  string   // what the label is, "" for a block without one
	Kinds  []string // the labels that there are, where they are fixed
	Once   bool     // may stand only once in its parent
	Attrs  []Attribute
	Blocks []*BlockType
	Open   bool // any attribute name is taken: locals
	Own    bool // as of an attribute
}

// Attribute is one setting of a block.
type Attribute struct {
	Name     string
	Type     cty.Type // NilType: an expression that its reader interprets itself
	Required bool
	Own      bool // only in the operator's own file: it names a path on that machine, or is computed
	Lines    bool // a text of several lines
}

// Language is what every file may hold beside its own blocks: variables and locals.
func Language() []*BlockType {
	return []*BlockType{
		{Name: "variable", Own: true, Label: "the variable's name", Attrs: []Attribute{
			{Name: "type"}, {Name: "default"}, {Name: "description", Type: cty.String},
		}},
		{Name: "locals", Own: true, Open: true},
	}
}

// Written is t without what only the operator's own file says.
func (t *BlockType) Written() *BlockType {
	out := *t
	out.Attrs = slices.DeleteFunc(slices.Clone(t.Attrs), func(a Attribute) bool { return a.Own })
	out.Blocks = nil
	for _, b := range t.Blocks {
		if !b.Own {
			out.Blocks = append(out.Blocks, b.Written())
		}
	}
	return &out
}

// Attribute is the attribute of that name.
func (t *BlockType) Attribute(name string) (Attribute, bool) {
	for _, a := range t.Attrs {
		if a.Name == name {
			return a, true
		}
	}
	return Attribute{}, false
}

// Block is the type of the blocks of that name inside t, or nil.
func (t *BlockType) Block(name string) *BlockType {
	if t == nil {
		return nil
	}
	for _, b := range t.Blocks {
		if b.Name == name {
			return b
		}
	}
	return nil
}

// AttributeNames lists the attributes in the schema's order.
func (t *BlockType) AttributeNames() []string {
	var names []string
	for _, a := range t.Attrs {
		names = append(names, a.Name)
	}
	return names
}

func (t *BlockType) blockNames() []string {
	var names []string
	for _, b := range t.Blocks {
		names = append(names, b.Name)
	}
	return names
}
