package sanitize

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/slipway/slipway/internal/base/shellquote"
)

// ShellWord returns text as one word for a POSIX shell, for a command that the user may paste. The word is printable,
// has no backquote, and passes [Remedy] unchanged unless it is too long.
func ShellWord(text string) string {
	if !IsVerbatim(text) {
		text = Line(text)
	}
	if !strings.ContainsFunc(text, needsCode) {
		return twoSpaces.ReplaceAllStringFunc(shellquote.Word(text), func(spaces string) string {
			return strings.Repeat(" ''", len(spaces)-1) + " "
		})
	}
	var format strings.Builder
	for i, c := range []byte(text) {
		isOption := i == 0 && c == '-'
		if c <= ' ' || c > '~' || isOption || strings.IndexByte("`'\"\\%!", c) >= 0 {
			fmt.Fprintf(&format, `\%03o`, c)
		} else {
			format.WriteByte(c)
		}
	}
	return `"$(printf '` + format.String() + `')"`
}

// twoSpaces matches what [Remedy] would shorten to one space.
var twoSpaces = regexp.MustCompile(`  +`)

// needsCode reports whether a message cannot show r as it is.
func needsCode(r rune) bool { return r == '`' || r == utf8.RuneError || !unicode.IsPrint(r) }

// IsVerbatim reports whether the result of [ShellWord] stands for text exactly. Other text passes [Line] first.
// No argument can hold a NUL, and a shell drops the newlines at the end of what printf prints.
func IsVerbatim(text string) bool {
	return len(text) <= MaxLength && !strings.ContainsRune(text, 0) && !strings.HasSuffix(text, "\n")
}
