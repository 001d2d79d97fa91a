package hclfile

import (
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// The parser recurses for each bracket and each operator, so a small file could exhaust the stack.
const (
	maxNesting       = 64            // of brackets and templates in the operator's files
	maxStoredNesting = 1000          // the same in a stored declaration, which spells out what was computed
	maxChain         = 1024          // words of one expression, apart from those in brackets
	maxChains        = 16 * maxChain // words of all expressions around a word
	maxPieces        = 32 * maxChain // of one text, which the parser joins slowly: each line, $ and % begins one
)

// nested reports whether src is nested too deeply to be parsed, and says so.
func (r *Reader) nested(src []byte, name string) bool {
	r.reach(hcl.Range{Filename: name, Start: hcl.InitialPos, End: hcl.InitialPos})
	limit := maxNesting
	if r.IsData() {
		limit = maxStoredNesting
	}
	tokens, _ := hclsyntax.LexConfig(src, name, hcl.InitialPos) // its errors come again when parsing
	at := tooDeep(tokens, limit)
	if at != nil {
		r.Errorf(*at, "Nested too deeply", "Expected no more than %d brackets and templates inside each other, no expression of a thousand words, and no text with %d lines or signs $ and %%. Put parts of it into locals.", limit, maxPieces)
	}
	return at != nil
}

// tooDeep finds the token at which a text nests too deeply, if any: by more than limit brackets and templates, or by a
// long expression, since operators make deep trees as well (!!!x, a ? b : c ? d : e, 1+1+1).
func tooDeep(tokens hclsyntax.Tokens, limit int) *hcl.Range {
	type level struct {
		opener hclsyntax.TokenType
		chain  int
		pieces int
	}
	open := []level{{opener: hclsyntax.TokenOBrace}}
	chains := 0 // of all levels
	for _, tok := range tokens {
		inner := &open[len(open)-1]
		switch tok.Type {
		case hclsyntax.TokenStringLit, hclsyntax.TokenQuotedLit:
			inner.pieces++
		case hclsyntax.TokenCBrace, hclsyntax.TokenCBrack, hclsyntax.TokenCParen, hclsyntax.TokenCQuote, hclsyntax.TokenCHeredoc,
			hclsyntax.TokenTemplateSeqEnd:
			if len(open) > 1 {
				chains -= inner.chain
				open = open[:len(open)-1]
			}
		case hclsyntax.TokenNewline, hclsyntax.TokenComment, hclsyntax.TokenComma:
			// Between braces a newline ends the expression; between other brackets it goes on.
			if tok.Type == hclsyntax.TokenComma || inner.opener == hclsyntax.TokenOBrace {
				chains -= inner.chain
				inner.chain = 0
			}
		case hclsyntax.TokenOBrace, hclsyntax.TokenOBrack, hclsyntax.TokenOParen, hclsyntax.TokenOQuote, hclsyntax.TokenOHeredoc,
			hclsyntax.TokenTemplateInterp, hclsyntax.TokenTemplateControl:
			inner.chain++
			chains++
			open = append(open, level{opener: tok.Type})
		default:
			inner.chain++
			chains++
		}
		if len(open)-1 > limit || chains > maxChains || inner.chain > maxChain || inner.pieces > maxPieces {
			return &tok.Range
		}
	}
	return nil
}
