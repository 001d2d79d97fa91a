package hclfile

import (
	"bytes"
	"os"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/base/safefile"
)

// Format gives a file the usual layout of HCL, and reports whether it had another. Without write it only reports.
func Format(path string, write bool) (differs bool, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	if f, diags := hclsyntax.ParseConfig(text, path, hcl.InitialPos); diags.HasErrors() {
		return false, NewError(syntaxErrors(text, path, diags), map[string]*hcl.File{path: {Bytes: text, Nav: nav(f)}})
	}
	formatted := hclwrite.Format(text)
	differs = !bytes.Equal(text, formatted)
	if differs && write {
		err = safefile.Edit(path, formatted)
	}
	return differs, err
}

// Quote writes a text as it stands in HCL. Nothing in it is evaluated.
func Quote(text string) string {
	return string(hclwrite.TokensForValue(cty.StringVal(text)).Bytes())
}
