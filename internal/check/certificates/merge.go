package certificates

import (
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/check"
)

// The limits of a merged problem, and of what one machine may add.
const (
	mostNamed    = 3
	mostFindings = 100
)

// Problems collects the findings of many machines. Findings that say the same become one problem, with the evidence of
// the first. The zero value is empty.
type Problems struct{ merged []check.Problem }

// Add adds the findings of the named node.
func (ps *Problems) Add(node string, found []Finding) {
	for _, f := range found[:min(len(found), mostFindings)] {
		i := slices.IndexFunc(ps.merged, func(p check.Problem) bool { return p.What == f.What && p.Remedy == f.Remedy })
		if i < 0 {
			i, ps.merged = len(ps.merged), append(ps.merged, f.Problem)
		}
		p := &ps.merged[i]
		if p.Warning = p.Warning && f.Warning; !slices.Contains(p.Nodes, node) {
			p.Nodes = append(p.Nodes, node)
		}
	}
}

// List returns the problems, in the order in which they were first added.
func (ps *Problems) List() []check.Problem {
	list := slices.Clone(ps.merged)
	for i, p := range list {
		if len(p.Nodes) == 1 {
			list[i].Node = p.Nodes[0]
		} else {
			list[i].What = NameSome(p.Nodes) + ": " + p.What
		}
	}
	return list
}

// NameSome returns the first few of names and the number of the others, as in "w-1, w-2, w-3 and 497 more".
func NameSome(names []string) string {
	if len(names) <= mostNamed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:mostNamed], ", "), len(names)-mostNamed)
}
