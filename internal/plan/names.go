package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/sanitize"
)

const (
	shortestRange = 4 // names
	mostNames     = 6 // and ranges
)

// Names returns a short list of nodes, such as "cp-1, w-1 to w-97". It counts those for which there is no room.
func Names(names []string) string {
	rest := slices.SortedFunc(slices.Values(names), compareNames)
	var parts []string
	for len(rest) > 0 && len(parts) < mostNames {
		n := 1
		for n < len(rest) && follows(rest[n-1], rest[n]) {
			n++
		}
		if n < shortestRange {
			parts, rest = append(parts, rest[0]), rest[1:]
		} else {
			parts, rest = append(parts, rest[0]+" to "+rest[n-1]), rest[n:]
		}
	}
	text := sanitize.Line(strings.Join(parts, ", "))
	if len(rest) > 0 {
		text += fmt.Sprintf(" and %d more", len(rest))
	}
	return text
}

// splitNumber cuts off the number at the end of a name. It is -1 if there is none.
func splitNumber(name string) (stem string, number int) {
	stem = strings.TrimRight(name, "0123456789")
	number, err := strconv.Atoi(name[len(stem):])
	if err != nil {
		return name, -1
	}
	return stem, number
}

func compareNames(a, b string) int {
	stemA, numberA := splitNumber(a)
	stemB, numberB := splitNumber(b)
	if stemA != stemB {
		return strings.Compare(stemA, stemB)
	}
	return numberA - numberB
}

func follows(before, name string) bool {
	stemBefore, numberBefore := splitNumber(before)
	stem, number := splitNumber(name)
	return stem == stemBefore && numberBefore >= 0 && number == numberBefore+1
}
