package fleet

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config"
)

// JoinWithAnd joins names for a sentence, as in "a, b and c".
func JoinWithAnd(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// JoinNodeNames returns the names of nodes, sorted and separated by commas.
func JoinNodeNames(nodes []config.Node) string {
	var out []string
	for _, n := range nodes {
		out = append(out, n.Name)
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}
