package kubeversion

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
)

// reported is a version as programs report it: with or without a "v" and a suffix.
var reported = regexp.MustCompile(`^v?(\d{1,4})\.(\d{1,4})\.(\d{1,4})(?:[-+][\w.+-]*)?$`)

// numbers returns major, minor and patch, or nil if text is not a version.
func numbers(text string) []int {
	var out []int
	if match := reported.FindStringSubmatch(text); match != nil {
		for _, digits := range match[1:] {
			n, _ := strconv.Atoi(digits) // at most four digits
			out = append(out, n)
		}
	}
	return out
}

// Plain returns version as Slipway writes it: three numbers, with no "v" and no suffix. It returns "" if version is not
// a version.
func Plain(version string) string {
	n := numbers(version)
	if n == nil {
		return ""
	}
	return fmt.Sprintf("%d.%d.%d", n[0], n[1], n[2])
}

// Valid reports whether text is exactly three numbers, such as "1.30.2", with no "v" and no suffix. A valid version is
// safe in a file name.
func Valid(text string) bool { return text != "" && text == Plain(text) }

// MinorOf returns version without its patch: 1.30 for 1.30.2. It returns "" if version is not a version.
func MinorOf(version string) string {
	n := numbers(version)
	if n == nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", n[0], n[1])
}

// SameMinor reports whether a and b are versions that differ at most in their patch.
func SameMinor(a, b string) bool { return MinorsBetween(a, b) == 0 }

// Compare orders versions by their numbers, as cmp.Compare does. It ignores a "v" and a suffix. Other text comes before
// all versions.
func Compare(a, b string) int { return slices.Compare(numbers(a), numbers(b)) }

// Older reports whether a and b are versions, and a is the older one.
func Older(a, b string) bool { return numbers(a) != nil && Compare(a, b) < 0 }

// MinorsBetween returns by how many minor versions to is ahead of from. The result is negative if it is behind.
// It is math.MaxInt if one of them is not a version, or if their major versions differ.
func MinorsBetween(from, to string) int {
	a, b := numbers(from), numbers(to)
	if a == nil || b == nil || a[0] != b[0] {
		return math.MaxInt
	}
	return b[1] - a[1]
}
