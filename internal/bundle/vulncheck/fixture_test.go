package vulncheck

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/bundle/compile"
)

const govulncheck = "../../../build/tools/govulncheck"

// library is the module that the tiny program uses.
const library = "golang.org/x/mod"

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// compileTiny compiles a program that calls semver.IsValid, which is inlined, and semver.Compare. It requires the
// library as Kubernetes requires a staging module.
func compileTiny(t *testing.T, ldflags string) string {
	t.Helper()
	version := must(exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Version}}", library).Output())(t)
	dir := t.TempDir()
	write(t, filepath.Join(dir, "go.mod"), fmt.Sprintf("module %s/tiny\ngo 1.26.0\nrequire %s v0.0.0\nreplace %[2]s => %[2]s %s\n", ownModules, library, version))
	write(t, filepath.Join(dir, "go.sum"), string(must(os.ReadFile("../../../go.sum"))(t)))
	write(t, filepath.Join(dir, "main.go"), `package main
import ("os"; "golang.org/x/mod/semver")
func main() { println(semver.IsValid(os.Args[0]), semver.Compare(os.Args[0], "v1")) }
`)
	cmd := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags="+ldflags, "-o", "tiny", ".")
	cmd.Dir, cmd.Env = dir, compile.GoEnv("GOOS=linux", "GOPROXY=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(dir, "tiny")
}

// CVE is an entry of a tiny database.
type flaw struct{ id, module, introduced, fixed, pkg, function string }

// writeDatabase returns the URL of a database with these CVEs.
func writeDatabase(t *testing.T, flaws ...flaw) string {
	t.Helper()
	dir := t.TempDir()
	for _, f := range flaws {
		events := fmt.Sprintf(`{"introduced": %q}`, f.introduced)
		if f.fixed != "" {
			events += fmt.Sprintf(`, {"fixed": %q}`, f.fixed)
		}
		write(t, filepath.Join(dir, f.id+".json"), fmt.Sprintf(`{"id": %q, "modified": "2026-03-04T05:06:07Z", "summary": "A CVE", "affected": [{
			"package": {"name": %q, "ecosystem": "Go"}, "ranges": [{"type": "SEMVER", "events": [%s]}],
			"ecosystem_specific": {"imports": [{"path": %q, "symbols": [%q]}]}}]}`, f.id, f.module, events, f.pkg, f.function))
	}
	return "file://" + dir
}

func writeAccepted(t *testing.T, text string) string {
	t.Helper()
	return write(t, filepath.Join(t.TempDir(), "accepted.yaml"), text)
}

func acceptance(id, module, program string) string {
	return fmt.Sprintf("- {id: %s, module: %s, programs: [%s], date: 2026-03-05, reason: Nobody calls it.}\n", id, module, program)
}
