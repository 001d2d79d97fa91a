package kubeversion

import (
	"slices"
	"strings"
	"testing"
)

func TestKnownIsWellFormed(t *testing.T) {
	known := Known()
	for i, m := range known {
		if !Valid(m.Newest) || i > 0 && (MinorsBetween(known[i-1].Newest, m.Newest) != 1 || m.EndOfLife && !known[i-1].EndOfLife || known[i-1].Preview) ||
			IsCandidate(m.Newest) && !m.Preview {
			t.Errorf("minors.txt: %+v is out of order, or not a version", m)
		}
	}
	if len(known.Maintained()) == 0 {
		t.Error("minors.txt lists no maintained version")
	}
}

func TestCheck(t *testing.T) {
	list := ParseList("# comment\n1.28.4 end-of-life\n\n1.29.12\n1.30.3\n1.31.0-rc.0 preview\n")
	for version, hint := range map[string]string{
		"1.28.0": "", "1.29.9": "", "1.30.3": "", "1.30.14": "",
		"1.29":        `Write "1.29.12"`,
		"v1.29.x":     `Write "1.29.12"`,
		"v1.29.4":     `Write "1.29.4"`,
		"1.29.04":     `Write "1.29.4"`,
		"1.30.9-rc.1": `Write "1.30.9"`,
		"1.30.3+k3s1": `Write "1.30.3"`,
		"1.3.0":       "1.3 is too old",
		"1.9":         "1.9 is too old",
		"1.27.16":     "1.27 is too old",
		"1.31.0":      "", "1.31.0-rc.2": "", "1.30.0-rc.1": "",
		"1.31.0-rc.01":  `Write "1.31.0"`,
		"1.31.0-beta.0": `Write "1.31.0"`,
		"1.32.0":        "1.32 needs a newer Slipway",
		"1.32.0-rc.0":   "1.32 needs a newer Slipway",
		"1.100":         "1.100 needs a newer Slipway",
		"2.0.0":         "2.0 needs a newer Slipway",
		"latest":        `default of this Slipway is "1.30.3"`,
		"":              `such as "1.30.3"`,
		"1.30.3/../x":   `such as "1.30.3"`,
		"1.30.3\n":      `Write "1.30.3"`,
	} {
		err := list.Check(version)
		if (err == nil) != (hint == "") || err != nil && !strings.Contains(err.Error(), hint) {
			t.Errorf("%q: %v, want the hint %q", version, err, hint)
		}
	}
}

func TestCompare(t *testing.T) {
	want := []string{"nonsense", "1.9.11", "1.10.0-rc.2", "v1.10.0-rc.10+slipway", "1.10.0", "v1.10.2", "1.10.9", "v1.10.10+abc", "2.0.0"}
	got := slices.Clone(want)
	slices.Reverse(got)
	if slices.SortFunc(got, Compare); !slices.Equal(got, want) {
		t.Errorf("sorted: %q", got)
	}
	if Older("nonsense", "1.0.0") || Older("1.0.0", "") || SameMinor("", "") || SameMinor("1.3.0", "1.30.0") || SameMinor("1.3.0", "2.3.0") {
		t.Error("versions that cannot be compared were compared")
	}
}
