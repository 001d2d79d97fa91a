package main

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
)

var update = flag.Bool("update", false, "write the golden files again")

// TestMistakes types what newcomers type wrong, and compares the answers with testdata/mistakes/answers.txt, which explains itself.
func TestMistakes(t *testing.T) {
	const golden = "testdata/mistakes/answers.txt"
	if begun, err := condition("begun"); err != nil || begun {
		t.Skip("a cluster was begun on this machine, and init would go on with it")
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	dir, above := mistakenFolder(t), ""
	for line := range strings.Lines(string(want)) {
		line = strings.TrimSuffix(line, "\n")
		command, typed := strings.CutPrefix(line, "$ ")
		switch edited := regexp.MustCompile(`^cluster\.hcl line (\d+): (.*)$`).FindStringSubmatch(line); {
		case strings.HasPrefix(line, "# "):
			if above == "" && got.Len() > 0 {
				got.WriteString("\n")
			}
			got.WriteString(line + "\n")
		case edited != nil:
			got.WriteString("\n" + line + "\n")
			editLine(t, filepath.Join(dir, "cluster.hcl"), edited[1], versiontest.Expand(edited[2]))
		case typed:
			if !strings.HasPrefix(above, "cluster.hcl line ") {
				got.WriteString("\n")
			}
			got.WriteString(line + "\n" + maskVersions(answer(t, dir, versiontest.Expand(command))))
			dir = mistakenFolder(t)
		}
		above = line
	}
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if d := cmp.Diff(string(want), got.String()); d != "" {
		t.Errorf("%s differs (run with -update to accept):\n%s", golden, d)
	}
}

// maskVersions makes an answer independent of the list of versions. The lengths of versions decide where the
// paragraph about them is wrapped, so that paragraph becomes one line.
func maskVersions(answer string) string {
	paragraph := regexp.MustCompile(`(?s)Slipway accepts any patch release.*?\.\nexit code`)
	return versiontest.Mask(paragraph.ReplaceAllStringFunc(answer, func(text string) string {
		return strings.ReplaceAll(strings.TrimSuffix(text, "\nexit code"), "\n", " ") + "\nexit code"
	}))
}

// mistakenFolder is a folder with the files of testdata/mistakes.
func mistakenFolder(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/mistakes")); err != nil {
		t.Fatal(err)
	}
	if err := expandVersions(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// editLine gives one line of a file, counted from 1, another text.
func editLine(t *testing.T, path, number, text string) {
	t.Helper()
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(old), "\n")
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || n > len(lines) {
		t.Fatalf("%s has no line %s", path, number)
	}
	lines[n-1] = strings.ReplaceAll(text, `\n`, "\n")
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
}

// answer runs a line of shell, in which slipway is this very program, and gives all that it says and its exit code.
func answer(t *testing.T, dir, line string) string {
	t.Helper()
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "GORACE=" + os.Getenv("GORACE")}
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	text := strings.TrimRight(strings.ReplaceAll(string(out), dir, "DIR"), "\n")
	return text + "\nexit code " + strconv.Itoa(cmd.ProcessState.ExitCode()) + "\n"
}
