//go:build lab || torture

package test

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// checkout copies the cluster file, the folder "addons" and the state directory to a folder of that name, if
// they exist. It returns the file there.
func (c *cluster) checkout(name string, withState bool) string {
	c.t.Helper()
	dir := filepath.Join(c.dir, name)
	if err := os.RemoveAll(dir); err != nil {
		c.t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	for _, part := range []string{"cluster.hcl", "addons", ".slipway"} {
		if _, err := os.Stat(filepath.Join(c.dir, part)); err != nil || part == ".slipway" && !withState {
			continue
		}
		if out, err := exec.Command("cp", "-a", filepath.Join(c.dir, part), dir).CombinedOutput(); err != nil {
			c.t.Fatalf("%v\n%s", err, out)
		}
	}
	return filepath.Join(dir, "cluster.hcl")
}

// replaceIn changes the first such text in a file.
func (c *cluster) replaceIn(file, old, with string) {
	c.t.Helper()
	text, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(text), old) {
		c.t.Fatalf("%s has no %q (%v)", file, old, err)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), old, with, 1)), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// strangerCannotDestroy: a file of another name has the cluster's addresses, and no state directory.
func (c *cluster) strangerCannotDestroy() {
	file := c.checkout("stranger", false)
	c.replaceIn(file, fmt.Sprintf("cluster %q", c.name), `cluster "staging"`)
	c.says(c.run("destroy", "-f", file, "--yes", "--purge"), 4, fmt.Sprintf("cluster %q", c.name), `cluster "staging"`, "nothing was changed")
}

// hasNoKeys fails if the folder of file holds a private key.
func (c *cluster) hasNoKeys(file string) {
	c.t.Helper()
	if out, _ := exec.Command("grep", "-rl", "-e", "PRIVATE KEY", "-e", base64.StdEncoding.EncodeToString([]byte("-----BEGIN")[:9]), filepath.Dir(file)).Output(); len(out) > 0 {
		c.t.Errorf("keys are left in:\n%s", out)
	}
}
