package config

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// writer adds to one body. What has its zero value is left out.
type writer struct{ body *hclwrite.Body }

func (w writer) block(name string, labels ...string) writer {
	b := hclwrite.NewBlock(name, labels)
	w.append(b)
	return writer{b.Body()}
}

// settings adds a block unless fill leaves it empty.
func (w writer) settings(name string, fill func(b writer)) {
	b := hclwrite.NewBlock(name, nil)
	fill(writer{b.Body()})
	if len(b.Body().Attributes())+len(b.Body().Blocks()) > 0 {
		w.append(b)
	}
}

func (w writer) append(b *hclwrite.Block) {
	if len(w.body.Attributes())+len(w.body.Blocks()) > 0 {
		w.body.AppendNewline()
	}
	w.body.AppendBlock(b)
}

func (w writer) text(name, value string) {
	if value != "" {
		w.body.SetAttributeValue(name, cty.StringVal(value))
	}
}

func (w writer) prefix(name string, value netip.Prefix) {
	if value.IsValid() {
		w.text(name, value.String())
	}
}

func (w writer) duration(name string, value time.Duration) {
	if value != 0 {
		w.text(name, hclfile.Span(value))
	}
}

func (w writer) number(name string, value int) {
	if value != 0 {
		w.body.SetAttributeValue(name, cty.NumberIntVal(int64(value)))
	}
}

func (w writer) boolean(name string, value bool) {
	if value {
		w.body.SetAttributeValue(name, cty.True)
	}
}

func (w writer) texts(name string, values []string) {
	if values == nil {
		return
	}
	list := cty.ListValEmpty(cty.String)
	if len(values) > 0 {
		var items []cty.Value
		for _, v := range values {
			items = append(items, cty.StringVal(v))
		}
		list = cty.ListVal(items)
	}
	w.body.SetAttributeValue(name, list)
}

func (w writer) pairs(name string, values map[string]string) {
	if len(values) == 0 {
		return
	}
	var items []hclwrite.ObjectAttrTokens
	for _, k := range slices.Sorted(maps.Keys(values)) {
		key := hclwrite.TokensForIdentifier(k)
		if !hclsyntax.ValidIdentifier(k) || k == "for" { // as the first word in a map it would begin a loop
			key = hclwrite.TokensForValue(cty.StringVal(k))
		}
		items = append(items, hclwrite.ObjectAttrTokens{Name: key, Value: hclwrite.TokensForValue(cty.StringVal(values[k]))})
	}
	w.body.SetAttributeRaw(name, hclwrite.TokensForObject(items))
}
