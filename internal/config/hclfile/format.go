package hclfile

import (
	"bytes"
	"fmt"
	"os"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/base/safefile"
)

// Format reports whether the HCL file at path differs from the standard layout. If write is true, it also rewrites the
// file in that layout, as UTF-8. A syntax error is an error. It writes through no link: the author of a folder could point one
// at any file of the user.
func Format(path string, write bool) (differs bool, err error) {
	text, err := ReadText(path)
	if err != nil {
		return false, fmt.Errorf("%s: %s", path, Reason(err))
	}
	r := New(path, nil, Options{})
	if r.files.add(path, &hcl.File{Bytes: text}); r.nested(text, path) {
		return false, r.Err()
	}
	if f, diags := hclsyntax.ParseConfig(text, path, hcl.InitialPos); diags.HasErrors() {
		return false, NewError(syntaxErrors(text, path, diags), map[string]*hcl.File{path: {Bytes: text, Nav: nav(f)}})
	}
	formatted := hclwrite.Format(text)
	differs = !bytes.Equal(text, formatted)
	if !differs || !write {
		return differs, nil
	}
	if _, err := os.Readlink(path); err == nil {
		return true, fmt.Errorf("%s is a link, and was not changed: name the file that it points to", path)
	}
	return true, safefile.Edit(path, formatted)
}

// Quote returns text as a quoted HCL string, escaped so that nothing in it is evaluated.
func Quote(text string) string {
	return string(hclwrite.TokensForValue(cty.StringVal(text)).Bytes())
}
