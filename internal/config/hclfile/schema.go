package hclfile

import (
	"slices"

	"github.com/zclconf/go-cty/cty"
)

// BlockType is the schema of one type of block: its label, attributes and child blocks.
type BlockType struct {
	Name          string
	Label         string   // describes the label in errors; "" if the block takes none
	Kinds         []string // the valid labels, if they are a fixed set
	Once          bool     // may stand only once in its parent
	OncePerLabel  bool     // may stand only once with each label
	LabelOptional bool
	Attrs         []Attribute
	Blocks        []*BlockType
	Open          bool // any attribute name is accepted, as in locals
	OperatorOnly  bool // allowed only in the operator's own file
}

// Attribute is the schema of one attribute of a block.
type Attribute struct {
	Name         string
	Type         cty.Type // NilType: an expression that its reader interprets itself
	Required     bool
	OperatorOnly bool // allowed only in the operator's own file: it is a local path, or is computed
	Multiline    bool // the text may have several lines
	OrList       bool // a list of Type is allowed, too; [Section.List] reads both forms
}

// LanguageBlocks returns the schemas of the variable and locals blocks, which any file may have.
func LanguageBlocks() []*BlockType {
	return []*BlockType{
		{Name: "variable", OperatorOnly: true, Label: "the variable's name", Attrs: []Attribute{
			{Name: "type"}, {Name: "default"}, {Name: "description", Type: cty.String},
		}},
		{Name: "locals", OperatorOnly: true, Open: true},
	}
}

// StoredSchema returns the schema of a stored declaration: a copy of t without the attributes and blocks that only the
// operator's own file may have.
func (t *BlockType) StoredSchema() *BlockType {
	out := *t
	out.Attrs = slices.DeleteFunc(slices.Clone(t.Attrs), func(a Attribute) bool { return a.OperatorOnly })
	out.Blocks = nil
	for _, b := range t.Blocks {
		if !b.OperatorOnly {
			out.Blocks = append(out.Blocks, b.StoredSchema())
		}
	}
	return &out
}

// Attribute returns the schema of the attribute name, and whether t has it.
func (t *BlockType) Attribute(name string) (Attribute, bool) {
	for _, a := range t.Attrs {
		if a.Name == name {
			return a, true
		}
	}
	return Attribute{}, false
}

// Block returns the schema of the child blocks called name. It returns nil if there is none, or if t is nil.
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
