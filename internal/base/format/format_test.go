package format

import (
	"fmt"
	"testing"
)

func TestCheck(t *testing.T) {
	const unknown = "has no format number, and this slipway reads only format 2"
	for text, want := range map[string]string{
		`{"format": 2}`:                  "<nil>",
		`{"nodes": [], "format": 1}`:     "has format 1, and this slipway reads only format 2",
		`{"format": 3, "nodes": "more"}`: "has format 3, and this slipway reads only format 2",
		`{"format": "secret"}`:           unknown,
		`{"inner": {"format": 2}}`:       unknown,
		`null`:                           unknown,
		`{"format": 1`:                   "<nil>",
	} {
		if got := fmt.Sprint(Check([]byte(text), "format", 2)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
