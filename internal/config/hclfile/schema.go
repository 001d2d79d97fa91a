package hclfile

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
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
	OrList       bool // a list of Type is allowed, too; [Section.List] reads both forms
}

// LanguageBlocks returns the schemas of the variable and locals blocks, which any file may have.
func LanguageBlocks() []*BlockType {
	return []*BlockType{
		{Name: "variable", OperatorOnly: true, Label: "the variable's name", Attrs: []Attribute{
			{Name: "type"}, {Name: "default"}, {Name: "description", Type: cty.String}, {Name: "sensitive", Type: cty.Bool},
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

// Block is a block of the file whose names have been checked against its [BlockType]. Its attributes are not evaluated
// yet: a [Section] evaluates them.
type Block struct {
	typ        *BlockType
	Label      string // "" without one
	LabelRange hcl.Range
	DefRange   hcl.Range
	attrs      map[string]*hclsyntax.Attribute
	blocks     []*Block // in the file's order
}

// shape checks names, labels and repetition in body and everything below it.
// What is wrong is reported and left out, so that the rest is still read.
func (r *Reader) shape(body *hclsyntax.Body, t *BlockType, b *Block) *Block {
	b.typ, b.attrs = t, map[string]*hclsyntax.Attribute{}
	misspelt := map[string]bool{} // what was probably meant is not missing as well
	for _, a := range inOrder(body.Attributes) {
		if _, known := t.Attribute(a.Name); known || t.Open {
			b.attrs[a.Name] = a
			continue
		}
		r.unknownAttribute(a, t)
		misspelt[Closest(a.Name, t.AttributeNames())] = true
	}
	for _, a := range t.Attrs {
		if a.Required && b.attrs[a.Name] == nil && !misspelt[a.Name] {
			r.Errorf(b.DefRange, Headline(fmt.Sprintf("Missing attribute %q", a.Name)),
				"A %s block must set %s.", t.Name, a.Name)
		}
	}
	first := map[string]hcl.Range{}
	for _, child := range body.Blocks {
		ct := t.Block(child.Type)
		if ct == nil {
			r.unknownBlock(child, t)
			continue
		}
		name := child.Type
		if ct.OncePerLabel && len(child.Labels) > 0 {
			name += " " + strconv.Quote(child.Labels[0])
		}
		if before, again := first[name]; again && (ct.Once || ct.OncePerLabel) {
			r.Errorf(child.DefRange(), Headline(fmt.Sprintf("Second %s block", ct.Name)),
				"There may be one %s block in %s, and there is one on %s already. Merge the two.",
				name, t.Name, r.Line(before))
			continue
		}
		first[name] = child.DefRange()
		next := &Block{DefRange: child.DefRange()}
		r.readLabel(child, ct, next)
		b.blocks = append(b.blocks, r.shape(child.Body, ct, next))
	}
	return b
}

// readLabel reads the one label that a block may have. A block with too few or too many is
// still read on, for what else is wrong in it.
func (r *Reader) readLabel(child *hclsyntax.Block, t *BlockType, b *Block) {
	if t.Label != "" && len(child.Labels) > 0 {
		b.Label, b.LabelRange = child.Labels[0], child.LabelRanges[0]
	}
	switch {
	case t.Label == "" && len(child.Labels) > 0:
		r.Errorf(child.LabelRanges[0], "Unexpected label", "A %s block takes no label. Write: %s { … }", t.Name, t.Name)
	case t.Label != "" && len(child.Labels) == 0 && !t.LabelOptional:
		r.Errorf(child.DefRange(), "Missing label", "A %s block takes one label, %s. Write: %s \"…\" { … }", t.Name, t.Label, t.Name)
	case t.Label != "" && len(child.Labels) > 1:
		r.Errorf(child.LabelRanges[1], "Unexpected label", "A %s block takes one label, %s; remove the others.", t.Name, t.Label)
	}
}

// Unlabelled reports whether b has no label. If its type needs one, that error has been reported already.
func (b *Block) Unlabelled() bool { return b.Label == "" && b.LabelRange == hcl.Range{} }

func (r *Reader) unknownAttribute(a *hclsyntax.Attribute, t *BlockType) {
	if secretName(a.Name) {
		r.Errorf(a.NameRange, "Secret in the file",
			"%q looks like a secret, and secrets do not belong in a file that is kept in version control. "+
				"Name a file of mode 0600, or a variable of the environment, such as "+
				"ssh { sudo_password_file = \"env:SUDO_PASSWORD\" }.", a.Name)
		return
	}
	if ct := t.Block(a.Name); ct != nil {
		label := ""
		if ct.Label != "" && !ct.LabelOptional {
			label = ` "…"`
		}
		r.ErrorAbout(a.NameRange, "Unknown attribute", a.Name,
			"%q is a block in %s. Write it without the equals sign: %s%s { … }", a.Name, t.Name, a.Name, label)
		return
	}
	if a.Name == "name" && t.Label != "" {
		r.ErrorAbout(a.NameRange, "Unknown attribute", a.Name, "The label is %s. Write: %s \"…\" { … }", t.Label, t.Name)
		return
	}
	hint := Suggest(a.Name, t.AttributeNames())
	if other := cmp.Or(t.holding(a.Name), r.schema.holding(a.Name)); hint == "" && other != "" {
		r.ErrorAbout(a.NameRange, "Unknown attribute", a.Name, "There is no such attribute in %s. It belongs in a block: %s", t.Name, other)
		return
	}
	r.ErrorAbout(a.NameRange, "Unknown attribute", a.Name, "There is no such attribute in %s.%s%s",
		t.Name, hint, ListValid("attributes", t.AttributeNames()))
}

// holding shows the blocks in t that have an attribute of that name; "" if there is none.
func (t *BlockType) holding(name string) (shown string) {
	for _, b := range t.Blocks {
		if _, has := b.Attribute(name); !has || b.Name == "variable" {
			continue
		}
		if shown != "" {
			shown += " or "
		}
		shown += b.Name
		if b.Label != "" && !b.LabelOptional {
			shown += ` "…"`
		}
		shown += fmt.Sprintf(" { %s = … }", name)
	}
	return shown
}

func (r *Reader) unknownBlock(child *hclsyntax.Block, t *BlockType) {
	if _, ok := t.Attribute(child.Type); ok {
		r.ErrorAbout(child.TypeRange, "Unknown block", child.Type,
			"%q is an attribute in %s. Write it with an equals sign: %s = …", child.Type, t.Name, child.Type)
		return
	}
	for _, b := range t.Blocks {
		if slices.Contains(b.Kinds, child.Type) {
			r.ErrorAbout(child.TypeRange, "Unknown block", child.Type,
				"That is a kind of %s. Write: %s %q { … }", strings.ReplaceAll(b.Name, "_", " "), b.Name, child.Type)
			return
		}
	}
	r.ErrorAbout(child.TypeRange, "Unknown block", child.Type, "There is no such block in %s.%s%s",
		t.Name, Suggest(child.Type, t.blockNames()), ListValid("blocks", t.blockNames()))
}

// ListValid returns a sentence for an error message, with a leading space: " It takes the attributes a, b." what is the
// plural noun, and names are the valid names.
func ListValid(what string, names []string) string {
	if len(names) == 0 {
		return " It takes no " + what + "."
	}
	return fmt.Sprintf(" It takes the %s %s.", what, strings.Join(names, ", "))
}

// inOrder lists attributes as they stand in the file: a map's order must not reach the messages.
func inOrder(attrs hclsyntax.Attributes) []*hclsyntax.Attribute {
	var out []*hclsyntax.Attribute
	for _, a := range attrs {
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b *hclsyntax.Attribute) int {
		return cmp.Compare(a.NameRange.Start.Byte, b.NameRange.Start.Byte)
	})
	return out
}

// All returns the child blocks of type name, in the file's order.
func (b *Block) All(name string) []*Block {
	var out []*Block
	for _, c := range b.blocks {
		if c.typ.Name == name {
			out = append(out, c)
		}
	}
	return out
}

// Only returns the first child block of type name, or nil if there is none.
func (b *Block) Only(name string) *Block {
	if all := b.All(name); len(all) > 0 {
		return all[0]
	}
	return nil
}
