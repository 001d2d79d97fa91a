package vulncheck

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"
)

// AcceptedFile is the path of the list of accepted vulnerabilities, relative to the root of the source tree.
const AcceptedFile = "distro/accepted-flaws.yaml"

// http2Crash is CVE-2026-97032. Anybody who reaches a kubelet's port can use it, so it is never accepted.
const http2Crash = "GO-2026-6617"

// Acceptance is an entry in [AcceptedFile]. It allows one vulnerability of one module in the named programs.
type Acceptance struct {
	ID       string   `json:"id"`
	Module   string   `json:"module"`
	Programs []string `json:"programs"`
	Date     string   `json:"date"` // of the decision: 2026-01-31
	Reason   string   `json:"reason"`
}

var flawID = regexp.MustCompile(`^GO-\d{4}-\d{4,}$`)

func readAcceptances(path string) ([]Acceptance, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var all []Acceptance
	if err := yaml.UnmarshalStrict(text, &all); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, a := range all {
		if err := a.validate(); err != nil {
			return nil, fmt.Errorf("%s: entry %d (%s): %w", path, i+1, a.ID, err)
		}
	}
	return all, nil
}

func (a Acceptance) validate() error {
	switch {
	case !flawID.MatchString(a.ID):
		return errors.New("id: expected the ID that vulncheck shows, such as GO-2026-1234")
	case a.ID == http2Crash:
		return errors.New("no release may accept CVE-2026-97032: use a newer Go and golang.org/x/net")
	case a.Module == "" || len(a.Programs) == 0:
		return errors.New("expected the module and the programs that vulncheck shows")
	case strings.TrimSpace(a.Reason) == "":
		return errors.New("expected a reason: say why the flaw does no harm")
	}
	if _, err := time.Parse(time.DateOnly, a.Date); err != nil {
		return fmt.Errorf("date %q: expected the day of the decision, such as 2026-01-31", a.Date)
	}
	return nil
}

// covers reports whether a accepts f in that program. Nothing accepts a flaw that a newer Go fixes.
func (a Acceptance) covers(f Finding, program string) bool {
	return a.ID == f.ID && a.Module == f.Module && slices.Contains(a.Programs, program) && !f.NeedsNewerGo()
}
