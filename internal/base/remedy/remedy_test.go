package remedy

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/sanitize"
)

func TestParse(t *testing.T) {
	call := Call(func(args []string) []string {
		if args[0] == "reset" {
			return nil
		}
		return []string{"-f", "prod.hcl"}
	})
	for _, test := range []struct {
		message, text string
		actions       Actions
	}{
		{
			"`slipway node in w-1`, or `slipway reset` there", "slipway node in w-1 -f prod.hcl, or slipway reset there",
			Actions{Commands: []string{"slipway node in w-1 -f prod.hcl", "slipway reset"}},
		},
		{
			"`slipway helm show crds x | slipway kubectl apply -f -`", "slipway helm -f prod.hcl show crds x | slipway kubectl -f prod.hcl apply -f -",
			Actions{Commands: []string{"slipway helm -f prod.hcl show crds x | slipway kubectl -f prod.hcl apply -f -"}},
		},
		{
			"add `--gone cp-2`, or write `etcd { quota_gib = 8 }`", "add --gone cp-2, or write etcd { quota_gib = 8 }",
			Actions{Flags: []string{"--gone cp-2"}, Edits: []string{"etcd { quota_gib = 8 }"}},
		},
		{
			"`slipway backup restore 'it'\\''s  a | b'`", `slipway backup restore 'it'\''s  a | b' -f prod.hcl`,
			Actions{Commands: []string{`slipway backup restore 'it'\''s  a | b' -f prod.hcl`}},
		},
		{"the key `a` has one ` more", "the key `a` has one ` more", Actions{}},
		{"look at " + sanitize.Line("`slipway destroy --yes`"), "look at 'slipway destroy --yes'", Actions{}},
	} {
		text, actions := call.Parse(test.message)
		if text != test.text {
			t.Errorf("got %q, want %q", text, test.text)
		}
		if d := cmp.Diff(test.actions, actions); d != "" {
			t.Errorf("%s:\n%s", test.message, d)
		}
	}
}
