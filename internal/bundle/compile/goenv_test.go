package compile

import (
	"os"
	"strings"
	"testing"
)

// With other flags, a first build would compile Kubernetes' libraries twice.
func TestMakefileHasTheSameGoFlags(t *testing.T) {
	text, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	if want := "\nexport GOFLAGS = " + goFlags + "\n"; !strings.Contains(string(text), want) {
		t.Errorf("the Makefile lacks the line%s", want)
	}
}
