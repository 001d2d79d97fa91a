//go:build torture

package test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Software of other projects is built from its Go modules. A folder with a go.mod pins it, and has the script files.sh.

// runFilesScript runs the files.sh of folder, which writes to out.
func runFilesScript(t *testing.T, folder, out string) {
	t.Helper()
	if said, err := exec.Command(folder+"/files.sh", out).CombinedOutput(); err != nil {
		t.Fatalf("%s/files.sh: %v\n%s", folder, err, said)
	}
}

// buildImage returns the path of an image with the files that the script of folder writes as a tar archive.
func buildImage(t *testing.T, folder, ref string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), folder+".tar")
	runFilesScript(t, folder, path)
	saveImage(t, path, ref)
	return path
}

// saveImage replaces the tar archive at path with an image of its files, as docker save would write it.
func saveImage(t *testing.T, path, ref string, entrypoint ...string) {
	t.Helper()
	files, err := os.ReadFile(path)
	noError(t, err)
	image, err := savedImage(ref, files, entrypoint...)
	noError(t, err)
	noError(t, os.WriteFile(path, image, 0o644))
}

// moduleDir returns where the source of a module is, in the version that the go.mod of folder requires.
func moduleDir(t *testing.T, folder, module string) string {
	t.Helper()
	answer, err := exec.Command("go", "mod", "download", "-C", folder, "-json", module).Output()
	if err != nil {
		t.Fatalf("download %s: %v\n%s", module, err, answer)
	}
	var downloaded struct{ Dir string }
	noError(t, json.Unmarshal(answer, &downloaded))
	return downloaded.Dir
}
