package main

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

const oldList = "# A comment.\n1.27.4 end-of-life\n1.28.12\n1.29.8\n1.30.3\n"

func TestNewVersion(t *testing.T) {
	const example = "from v1.29.8 to slipway-1.30.3-amd64, not 1.30.30, 1.27.4 or 10.1.30.3."
	old := kubeversion.ParseList(oldList)
	for version, want := range map[string]struct{ list, example string }{
		"1.29.10":     {"1.27.4 end-of-life\n1.28.12\n1.29.10\n1.30.3\n", "from v1.29.10 to slipway-1.30.3-amd64"},
		"1.31.0-rc.1": {"1.27.4 end-of-life\n1.28.12\n1.29.8\n1.30.3\n1.31.0-rc.1 preview\n", "from v1.29.8 to slipway-1.30.3-amd64"},
		"1.31.0":      {"1.27.4 end-of-life\n1.28.12 end-of-life\n1.29.8\n1.30.3\n1.31.0\n", "from v1.30.3 to slipway-1.31.0-amd64"},
	} {
		list, err := withVersion(old, version)
		if err != nil {
			t.Fatal(err)
		}
		if got := formatList(oldList, list); got != "# A comment.\n"+want.list {
			t.Errorf("%s: the list is\n%s", version, got)
		}
		if got := replaceVersions(example, old, list); got != want.example+", not 1.30.30, 1.27.4 or 10.1.30.3." {
			t.Errorf("%s: the example is %q", version, got)
		}
	}
}

func TestReleaseEndsThePreview(t *testing.T) {
	list, err := withVersion(kubeversion.ParseList(oldList+"1.31.0-rc.1 preview\n"), "1.31.0")
	if err != nil || list.Default() != "1.31.0" || list.Maintained().String() != "1.29, 1.30 or 1.31" {
		t.Errorf("%+v, %v", list, err)
	}
}

func TestRefusedVersion(t *testing.T) {
	for version, want := range map[string]string{"v1.31.0": "not a version", "1.27.5": "end of life", "1.30.0-rc.1": "only a candidate",
		"1.32.0": "1.28, 1.29 or 1.30", "1.26.0": "1.28, 1.29 or 1.30"} {
		if _, err := withVersion(kubeversion.ParseList(oldList), version); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", version, err)
		}
	}
}
