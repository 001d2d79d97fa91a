package labtest

import (
	"os/exec"
	"testing"
)

func TestVersion(t *testing.T) {
	root := t.TempDir()
	after := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		version, err := Version(root)
		if err != nil {
			t.Fatal(err)
		}
		return version
	}
	const page = `printf '%s\n' "$text" '<!-- test/a_test.go runs the commands from here -->' "$prose" "    $command" '<!-- to here -->' >docs/guide.md`
	last := after("git init -q; mkdir -p docs/results docs/pictures docs/monitoring; echo /build >.gitignore; echo a >z.go; git add .")
	for _, step := range []struct {
		script  string
		changes bool
	}{
		{"echo b >z.go", true},
		{"echo a >a.go", true},
		{"git add .", false},
		{"chmod +x a.go", true},
		{"chmod g+w a.go", false},
		{"ln -s nowhere link", true},
		{"mv z.go y.go", true},
		{"git add .", false},
		{"rm y.go", true},
		{"echo a >docs/monitoring/rules.yml", true},
		{"echo a | tee build README.md docs/results/drill.html docs/pictures/plan.svg", false},
		{"text=a command=a; " + page, true},
		{"text=b prose=b command=a; " + page, false},
		{"text=b command=b; " + page, true},
	} {
		now := after(step.script)
		if changed := now != last; changed != step.changes {
			t.Errorf("%s: the version has changed: %t, want %t", step.script, changed, step.changes)
		}
		last = now
	}
}
