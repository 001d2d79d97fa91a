package config

import (
	"fmt"
	"strings"
	"testing"
)

func chartBlock(source, more string) string {
	return fmt.Sprintf("chart \"web\" {\nsource = %q\nnamespace = \"web\"\n%s\n}\n", source, more)
}

func TestChart(t *testing.T) {
	operator(t)
	digest := "sha256:" + strings.Repeat("a", 64)
	c := load(t, source(t, one+chartBlock("oci://example.com:5000/web:1.0@"+digest, `values = { password = "hunter2", off = null }`)), LoadOptions{})
	chart := c.Charts[0]
	if _, kept := chart.Values["off"]; !kept || chart.Source != "oci://example.com:5000/web" || chart.Digest != digest || !chart.Wait {
		t.Errorf("%+v", chart)
	}
	if text := string(Write(c)); strings.Contains(text, "hunter2") || strings.Contains(text, "chart") {
		t.Errorf("the stored declaration has the chart:\n%s", text)
	}
	if _, err := ReadStored("it", append(Write(c), chartBlock("/web", "")...), LoadOptions{}); err == nil {
		t.Error("a stored declaration may name a chart")
	}
	for text, want := range map[string]string{
		chartBlock("https://example.com/web.tgz", ""):                           "Missing digest",
		chartBlock("oci://example.com/web:1.0", ""):                             "Missing digest",
		chartBlock("http://example.com/web.tgz", ""):                            "Bad source",
		chartBlock("https://me:hunter2@example.com/web.tgz", ""):                "Bad source",
		chartBlock("web.tgz", `digest = "abc"`):                                 "Bad digest",
		chartBlock("oci://example.com/web@"+digest, `digest = "sha256:b"`):      "Two digests",
		chartBlock("web", "") + chartBlock("other", ""):                         "Second chart block",
		strings.Replace(chartBlock("web", ""), `chart "web"`, `chart "Web"`, 1): "Bad name",
	} {
		refused(t, source(t, one+text), LoadOptions{}, want)
	}
}
