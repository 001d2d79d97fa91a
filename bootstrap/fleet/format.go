package fleet

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config"
)

// List joins names for a sentence, as in "a, b and c".
func List(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// NodeNames returns the names of nodes, sorted and separated by commas.
func NodeNames(nodes []config.Node) string {
	var out []string
	for _, n := range nodes {
		out = append(out, n.Name)
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}
