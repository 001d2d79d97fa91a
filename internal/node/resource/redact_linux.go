package resource

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/redact"
	"github.com/slipway/slipway/internal/node"
)

// digest stands for content that is not shown. It is keyed, so that a reader cannot test guesses of a password against
// it.
func digest(key, content []byte) string {
	if len(key) == 0 {
		return redact.Hidden
	}
	mac := hmac.New(sha256.New, key)
	mac.Write(content)
	return fmt.Sprintf("hmac-sha256:%x", mac.Sum(nil))
}

// showWanted returns the content of f as a reader may see it.
func (p *Pass) showWanted(f *node.File) string {
	if f.Secret || !utf8.Valid(f.Content) {
		return digest(p.digestKey, f.Content)
	}
	return string(f.Content)
}

// RedactFound returns the text that a diff shows for found, the current content of the file f. It hides values that
// Slipway did not write, because they may be passwords. For a secret or binary file it returns a keyed digest.
func (p *Pass) RedactFound(f *node.File, found []byte) string {
	applied := p.appliedFile(f.Path)
	if f.Secret || applied != nil && applied.Secret || !utf8.Valid(found) {
		return digest(p.digestKey, found)
	}
	var text string
	switch {
	case applied != nil:
		text = redact.EditedConfig(found, f.Content, applied.Content)
	case filepath.Dir(f.Path) == layout.Manifests: // the plan compares their images and flags
		text = redact.EditedConfig(found, f.Content)
	default:
		text = redact.ForeignConfig(found, f.Content)
	}
	if text == string(found) {
		return text
	}
	// With the digest, a saved plan notices that a hidden value has changed.
	return strings.TrimSuffix(text, "\n") + "\n# with the hidden values: " + digest(p.digestKey, found) + "\n"
}
