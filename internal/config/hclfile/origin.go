package hclfile

import (
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// Origin returns the place in r's files of the setting at offset in the text of written, which was made from those
// files. If they do not spell that setting out, it returns the head of the nearest block.
func (r *Reader) Origin(written *Reader, offset int) hcl.Range {
	at := hcl.Range{Filename: r.path, Start: hcl.InitialPos, End: hcl.InitialPos}
	if written.body == nil {
		return at
	}
	return origin(r.body, written.body, offset, at)
}

func origin(own, written *hclsyntax.Body, offset int, head hcl.Range) hcl.Range {
	for name, a := range written.Attributes {
		if a.SrcRange.ContainsOffset(offset) && own.Attributes[name] != nil {
			return own.Attributes[name].Expr.Range()
		}
	}
	for _, b := range written.Blocks {
		if !b.Range().ContainsOffset(offset) {
			continue
		}
		if source := counterpart(own, b); source != nil {
			return origin(source.Body, b.Body, offset, source.DefRange())
		}
	}
	return head
}

// counterpart returns the block in body with the type and the label of b. Since for_each makes other labels, it is
// otherwise the last block of that type, or nil.
func counterpart(body *hclsyntax.Body, b *hclsyntax.Block) (found *hclsyntax.Block) {
	for _, other := range body.Blocks {
		if other.Type != b.Type {
			continue
		}
		found = other
		if slices.Equal(other.Labels, b.Labels) {
			break
		}
	}
	return found
}
