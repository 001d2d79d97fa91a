package release

import (
	"fmt"
	"go/version"
	"strings"
)

// CheckGo returns an error if a Go version, such as "go1.26.0", is invalid or too old for a release. It knows only
// CVE-2026-97032. make vulncheck finds other vulnerabilities.
func CheckGo(compiler string) error {
	compiler, _, _ = strings.Cut(compiler, " ") // experiments follow
	if !version.IsValid(compiler) {
		return fmt.Errorf("%q is no release of Go, so its flaws are not known. Build again with make, which fetches the pinned release of Go", compiler)
	}
	fixed := "go1.26.9"
	if version.Compare(compiler, "go1.27") >= 0 {
		fixed = "go1.27.2"
	}
	if version.Compare(compiler, fixed) >= 0 {
		return nil
	}
	return fmt.Errorf("%s has a flaw that lets any client crash an HTTP/2 server, such as a kubelet (CVE-2026-97032, fixed in %s). "+
		"Build again with make, which fetches the pinned release of Go", compiler, fixed)
}
