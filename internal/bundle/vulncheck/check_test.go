package vulncheck

import (
	"compress/gzip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
)

func TestCheck(t *testing.T) {
	needtest.Tool(t, "govulncheck")
	tiny := must(ReadProgram("tiny", compileTiny(t, "-s -w")))(t)
	const semver = library + "/semver"
	var (
		called   = flaw{"GO-2000-0001", library, "0.1.0", "0.999.0", semver, "Compare"}
		inlined  = flaw{"GO-2000-0002", library, "0.1.0", "", semver, "IsValid"}
		unlinked = flaw{"GO-2000-0003", library, "0", "", semver, "Sort"}
		fixed    = flaw{"GO-2000-0004", library, "0", "0.1.0", semver, "Compare"}
		oldGo    = flaw{"GO-2000-0005", stdlib, "0", "1.2.0", "runtime", "main"}
		thisGo   = flaw{"GO-2000-0006", stdlib, "0", "1.999.0", "runtime", "main"}
		everyGo  = flaw{"GO-2000-0007", stdlib, "0", "", "runtime", "main"}
	)
	for name, c := range map[string]struct {
		flaws        []flaw
		accepted     string
		open, unused []string
		says         string
	}{
		"not linked or fixed": {flaws: []flaw{unlinked, fixed}, says: "found no known CVE"},
		"linked":              {flaws: []flaw{called, inlined, unlinked}, open: []string{called.id, inlined.id}, says: "fixed in v0.999.0. In tiny"},
		"accepted":            {flaws: []flaw{called}, accepted: acceptance(called.id, library, "tiny"), says: "Accepted on 2026-03-05: Nobody calls it."},
		"another CVE": {flaws: []flaw{called, unlinked}, accepted: acceptance(unlinked.id, library, "tiny"),
			open: []string{called.id}, unused: []string{unlinked.id}, says: "match nothing"},
		"another module":   {flaws: []flaw{called}, accepted: acceptance(called.id, "example.org/m", "tiny"), open: []string{called.id}, unused: []string{called.id}},
		"another program":  {flaws: []flaw{called}, accepted: acceptance(called.id, library, "kube"), open: []string{called.id}, unused: []string{called.id}},
		"a newer Go fixes": {flaws: []flaw{thisGo}, accepted: acceptance(thisGo.id, stdlib, "tiny"), open: []string{thisGo.id}, unused: []string{thisGo.id}},
		"no Go fixes":      {flaws: []flaw{everyGo}, accepted: acceptance(everyGo.id, stdlib, "tiny")},
	} {
		t.Run(name, func(t *testing.T) {
			database := writeDatabase(t, append(c.flaws, oldGo)...)
			checker := must(NewChecker(t.Context(), govulncheck, database, writeAccepted(t, c.accepted)))(t)
			r := must(checker.Check(t.Context(), []Program{tiny}))(t)
			var open, unused []string
			for _, f := range r.Findings {
				if f.Accepted == nil {
					open = append(open, f.ID)
				}
			}
			for _, a := range r.Unused {
				unused = append(unused, a.ID)
			}
			text := r.Markdown()
			if !slices.Equal(open, c.open) || !slices.Equal(unused, c.unused) || (r.Err() == nil) != (c.open == nil) ||
				!strings.Contains(text, c.says) || !strings.Contains(text, database+" of 2026-03-04") {
				t.Errorf("not accepted %q, unused %q, error %v\n%s", open, unused, r.Err(), text)
			}
		})
	}

	t.Run("database without the standard library", func(t *testing.T) {
		checker := must(NewChecker(t.Context(), govulncheck, writeDatabase(t, unlinked), writeAccepted(t, "")))(t)
		if _, err := checker.Check(t.Context(), []Program{tiny}); err == nil || !strings.Contains(err.Error(), "incomplete") {
			t.Errorf("error %v", err)
		}
	})
	t.Run("module without a version", func(t *testing.T) {
		forked := tiny
		forked.unversioned = []string{"example.org/m"}
		checker := must(NewChecker(t.Context(), govulncheck, writeDatabase(t, oldGo), writeAccepted(t, "")))(t)
		if r := must(checker.Check(t.Context(), []Program{forked}))(t); r.Err() == nil || !strings.Contains(r.Markdown(), "example.org/m in tiny") {
			t.Errorf("error %v\n%s", r.Err(), r.Markdown())
		}
	})
}

func TestUnusableDatabases(t *testing.T) {
	needtest.Tool(t, "govulncheck")
	for database, says := range map[string]string{
		writeDatabase(t): "is empty", "file:///does/not/exist": "no such file", "http://127.0.0.1:1": "cannot be read", "latest": "expected a URL",
	} {
		if _, err := NewChecker(t.Context(), govulncheck, database, writeAccepted(t, "")); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: error %v", database, err)
		}
	}
}

func TestOwnerIsTheLongestModule(t *testing.T) {
	all := []Finding{{ID: "a", Module: "m.io/otel/sdk"}, {ID: "a", Module: "m.io/otel"}, {ID: "b", Module: "m.io/otel/sdk/log"}, {ID: "a", Module: stdlib}}
	for pkg, want := range map[string]int{"m.io/otel/sdk/log": 0, "m.io/otel/baggage": 1, "net/http": 3} {
		if got := owner(all, "a", pkg); got != &all[want] {
			t.Errorf("%s belongs to %+v", pkg, got)
		}
	}
}

func TestAcceptances(t *testing.T) {
	must(readAcceptances("../../../" + AcceptedFile))(t)
	good := acceptance("GO-2000-0001", library, "tiny")
	for _, c := range []struct{ old, new, says string }{
		{"GO-2000-0001", "CVE-2000-0001", "id:"},
		{"GO-2000-0001", http2Crash, "CVE-2026-97032"},
		{library, `""`, "module"},
		{"tiny", "", "programs"},
		{"2026-03-05", "soon", "date"},
		{"Nobody calls it.", `" "`, "reason"},
		{"reason", "why", "unknown field"},
	} {
		_, err := readAcceptances(writeAccepted(t, strings.Replace(good, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%q for %q: error %v", c.new, c.old, err)
		}
	}
}

func TestOnlineDatabase(t *testing.T) {
	needtest.Tool(t, "govulncheck")
	dir := strings.TrimPrefix(writeDatabase(t, flaw{"GO-2000-0001", stdlib, "0", "1.999.0", "runtime", "main"}), "file://")
	files := map[string]string{
		"/index/db.json.gz":        `{"modified": "2026-04-05T06:07:08Z"}`,
		"/index/modules.json.gz":   `[{"path": "stdlib", "vulns": [{"id": "GO-2000-0001"}]}]`,
		"/ID/GO-2000-0001.json.gz": string(must(os.ReadFile(filepath.Join(dir, "GO-2000-0001.json")))(t)),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		packed := gzip.NewWriter(w)
		defer packed.Close()
		fmt.Fprint(packed, files[r.URL.Path])
	}))
	defer server.Close()
	checker := must(NewChecker(t.Context(), govulncheck, server.URL, writeAccepted(t, "")))(t)
	r := must(checker.Check(t.Context(), []Program{must(ReadProgram("tiny", compileTiny(t, "-s -w")))(t)}))(t)
	if r.Err() == nil || r.WithoutGoFindings().Err() != nil || r.Database.String() != server.URL+" of 2026-04-05" {
		t.Errorf("error %v\n%s", r.Err(), r.Markdown())
	}
}
