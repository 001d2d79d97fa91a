package policy

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/knftables"
)

// The kernel searches all sets for each statement, so a statement for each element takes minutes on a node with many sets.
func TestElementsAreLoadedInBatches(t *testing.T) {
	withPorts := func(first, last int) *table {
		want := newTable()
		want.declare("named", "ipv6_addr . inet_service")
		for port := first; port <= last; port++ {
			want.insert("named", fmt.Sprint("fd00::1 . ", port), "")
		}
		return want
	}
	tx := knftables.NewFake(knftables.InetFamily, tableName).NewTransaction()
	if withPorts(1, 5000).changeFrom(newTable(), tx); tx.NumOperations() > 20 {
		t.Errorf("%d statements for 5000 elements, want at most 20", tx.NumOperations())
	}

	newNode(t).stop()
	kernel := kernelTable{family: knftables.InetFamily}
	must(t, kernel.put(t.Context(), withPorts(1, 5000)))
	must(t, kernel.put(t.Context(), withPorts(3001, 6001)))
	if got := strings.Count(shell(t, "nft -n list set inet %s named", tableName), "fd00::1 . "); got != 3001 {
		t.Errorf("the kernel has %d elements, want 3001", got)
	}
}
