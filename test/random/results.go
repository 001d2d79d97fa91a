package random

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ParseSeeds reads a list of seeds and ranges, such as "1-10,42".
func ParseSeeds(text string) (seeds []uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.ParseUint(from, 10, 63)
		last, errLast := strconv.ParseUint(to, 10, 63)
		if errFirst != nil || errLast != nil || last < first {
			return nil, fmt.Errorf("%q is no seed: expected numbers and ranges, such as 1-10,42", part)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds, nil
}

// Result is the run of one seed.
type Result struct {
	Seed   uint64
	Steps  int // that were begun, without the last Heal
	Passed bool
	Writes int // acknowledged
	Took   time.Duration
	Commit string
	Date   time.Time
}

const pageHeader = `# The random campaign

` + "`make torture RUN=TestRandom SEED=n`" + ` writes this page. It has the latest run of each seed.
[Decision 71](../decisions/0071-a-random-campaign.md) says what is checked.

| seed | steps | result | acknowledged writes | time | commit | date |
|---|---|---|---|---|---|---|
`

// AddTo returns the page of results with a row for r. It keeps the rows of other seeds.
func (r Result) AddTo(page string) string {
	rows := map[uint64]string{}
	for line := range strings.Lines(page) {
		var seed uint64
		if _, err := fmt.Sscanf(line, "| %d |", &seed); err == nil {
			rows[seed] = line
		}
	}
	verdict := "**failed**"
	if r.Passed {
		verdict = "passed"
	}
	rows[r.Seed] = fmt.Sprintf("| %d | %d | %s | %d | %.0f s | %s | %s |\n",
		r.Seed, r.Steps, verdict, r.Writes, r.Took.Seconds(), r.Commit, r.Date.Format(time.DateOnly))
	page = pageHeader
	for _, seed := range slices.Sorted(maps.Keys(rows)) {
		page += rows[seed]
	}
	return page
}
