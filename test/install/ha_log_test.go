//go:build torture

package install

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/test/harness"
)

// isPublic reports whether the file of this name in a state directory has no secret.
func isPublic(name string) bool {
	const namesOfBackups = "backup-copies"
	return name == namesOfBackups || slices.Contains([]string{".crt", ".pub", ".json"}, filepath.Ext(name))
}

// logIsHarmless looks for every line of every private key that the operator keeps in the log of the apply that made the cluster.
func logIsHarmless(c *harness.Cluster, path string) {
	t := c.T
	log, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"kind":"ran"`, " node converge", `"exit status 0"`, "exit code 0"} {
		if !bytes.Contains(log, []byte(want)) {
			t.Errorf("the log does not say %s", want)
		}
	}
	secrets := 0
	err = filepath.WalkDir(filepath.Join(c.Dir, ".slipway"), func(file string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || isPublic(d.Name()) {
			return err
		}
		text, err := os.ReadFile(file)
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); len(line) < 20 || strings.HasPrefix(line, "-----") {
				continue
			}
			if secrets++; bytes.Contains(log, []byte(line)) {
				t.Errorf("the log holds a line of %s", file)
			}
		}
		return err
	})
	if err != nil || secrets == 0 || bytes.Contains(log, []byte("PRIVATE KEY")) {
		t.Errorf("%d lines of secrets were looked for, %v", secrets, err)
	}
}
