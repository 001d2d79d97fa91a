package hclfile

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// TestFunctionsAreDocumented: docs/spec.md names every function.
func TestFunctionsAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/spec.md")
	if err != nil {
		t.Fatal(err)
	}
	for name := range functions(New("x", &BlockType{}, Options{}), ".") {
		if !strings.Contains(string(doc), "`"+name+"`") {
			t.Errorf("docs/spec.md does not name the function %s", name)
		}
	}
}

var tofu = flag.String("tofu", "", "path of OpenTofu, whose answers are written to testdata/functions.txt")

// TestFunctionsAgreeWithTofu compares every function with OpenTofu's. Each line of testdata/functions.txt has an expression,
// and after "=>" what tofu console has answered: the value as JSON, or "error". To add cases, write the expressions, and run:
//
//	micromamba create -p /tmp/tofu -c conda-forge opentofu
//	go test ./internal/config/hclfile -run Tofu -tofu /tmp/tofu/bin/tofu
func TestFunctionsAgreeWithTofu(t *testing.T) {
	const golden, arrow = "testdata/functions.txt", "\t=> "
	t.Setenv("HOME", "/home/ann")
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var expressions, answers, wrapped []string
	for line := range strings.Lines(string(text)) {
		expression, answer, _ := strings.Cut(strings.TrimSpace(line), arrow)
		expressions, answers = append(expressions, expression), append(answers, answer)
		wrapped = append(wrapped, `try(jsonencode(`+expression+`), "error")`)
	}
	if *tofu != "" {
		answers = askTofu(t, wrapped)
		var out strings.Builder
		for i, expression := range expressions {
			out.WriteString(expression + arrow + answers[i] + "\n")
		}
		if err := os.WriteFile(golden, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	ours := functions(New("x", &BlockType{}, Options{}), "testdata")
	for i, source := range wrapped {
		expression, diags := hclsyntax.ParseExpression([]byte(source), golden, hcl.InitialPos)
		if diags.HasErrors() {
			t.Fatal(diags)
		}
		got, diags := expression.Value(&hcl.EvalContext{Functions: ours})
		if diags.HasErrors() || unmarked(got).AsString() != answers[i] {
			t.Errorf("%s: got %#v, want %s; %v", expressions[i], got, answers[i], diags)
		}
	}
	for name := range ours {
		isCase := func(line string) bool {
			return strings.HasPrefix(line, name+"(") && !strings.HasSuffix(line, arrow+"error\n")
		}
		if !slices.ContainsFunc(slices.Collect(strings.Lines(string(text))), isCase) {
			t.Errorf("%s has no value of %s", golden, name)
		}
	}
}

// askTofu returns the values of expressions, which must be texts.
func askTofu(t *testing.T, expressions []string) (values []string) {
	t.Helper()
	console := exec.Command(*tofu, "console")
	console.Dir = "testdata"
	console.Stdin = strings.NewReader("nonsensitive(base64encode(jsonencode([" + strings.Join(expressions, ", ") + "])))")
	out, err := console.Output()
	if failed, is := errors.AsType[*exec.ExitError](err); is {
		t.Fatalf("%v: %s", err, failed.Stderr)
	}
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(string(out))
	list, err := decodeBase64(strings.Trim(words[len(words)-1], `"`))
	if err == nil {
		err = json.Unmarshal([]byte(list), &values)
	}
	if err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	return values
}
