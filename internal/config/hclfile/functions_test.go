package hclfile

import (
	"os"
	"strings"
	"testing"
)

// TestFunctionsAreDocumented: docs/spec.md names every function.
func TestFunctionsAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/spec.md")
	if err != nil {
		t.Fatal(err)
	}
	for name := range functions(New("x", &BlockType{}, Options{})) {
		if !strings.Contains(string(doc), "`"+name+"`") {
			t.Errorf("docs/spec.md does not name the function %s", name)
		}
	}
}
