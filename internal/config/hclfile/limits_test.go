package hclfile

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestLimitsAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/manual/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		fmt.Sprintf("a chart's values | %d MiB", maxText>>20),
		fmt.Sprintf("a secret | %d KiB", MaxFile>>10),
		fmt.Sprintf("templates inside each other | %d |", maxNesting),
		fmt.Sprintf("in brackets | %d |", maxChain),
		fmt.Sprintf("as it is written | %d |", maxPieces),
		fmt.Sprintf("in a value | %d |", maxDepth),
		fmt.Sprintf("%d bytes, as often as it occurs | %d MiB", valueSize, maxSize>>20),
		fmt.Sprintf("reading a cluster | %d MiB", maxMemory>>20),
		fmt.Sprintf("reading a cluster | %s, %s for each node, and %s for each of up to %d", maxTime, instanceTime, entryTime, mostEntries),
		fmt.Sprintf("are shown | %d |", mostDiagnostics),
	} {
		if !strings.Contains(string(doc), want) {
			t.Errorf("docs/manual/limits.md lacks %q", want)
		}
	}
}
