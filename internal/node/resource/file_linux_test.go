package resource

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestFileStaysInPlace: the same for a file that root writes there.
func TestFileStaysInPlace(t *testing.T) {
	needtest.Root(t, "give files away")
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/precious/file", "root's")
	path := m.Path(layout.EtcdMember, "mark")
	err := files.ReplaceIn(filepath.Dir(path), "mark", 0o666, 379, 378, func(w io.Writer) error {
		return errors.Join(os.Remove(files.TempPath(path)), os.Symlink(m.Path("/etc/precious/file"), files.TempPath(path)))
	})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.CheckOwner(t, m, "/etc/precious/file", 0)

	if err := errors.Join(os.RemoveAll(filepath.Dir(path)), os.Symlink(m.Path("/etc/precious"), filepath.Dir(path))); err != nil {
		t.Fatal(err)
	}
	mark := node.File{Path: layout.EtcdMember + "/mark", Mode: 0o600, User: 379, Group: 378}
	err = file{&mark}.write(NewPass(m, &inventory.Inventory{}, node.State{}))
	if err == nil || nodetest.Has(m, "/etc/precious/mark") {
		t.Errorf("written where the link leads: %v", err)
	}
}

func TestSettingsAreComparedByMeaning(t *testing.T) {
	const wanted = "# why\nversion = 3\nimports = [\"a\", \"b\"]\n[plugins.'x.y'.z]\nk = true\n"
	for _, c := range []struct {
		syntax        node.Syntax
		wanted, found string
		same          bool
	}{
		{node.TOML, wanted, "imports = ['a', 'b']\nversion = 3\n[plugins]\n  [plugins.\"x.y\"]\n    [plugins.\"x.y\".z]\n  k = true\n", true},
		{node.TOML, wanted, strings.Replace(wanted, "true", "false", 1), false},
		{node.TOML, wanted, wanted + "more = 1\n", false},
		{node.TOML, wanted, wanted + "[plugins.'x.y'.runtimes.empty]\n", false},
		{node.TOML, wanted, wanted[:30], false},
		{node.TOML, wanted, "", false},
		{node.YAML, "a: 1\nb: [x]\n", "b:\n- x\na: 1 # edited\n", true},
		{node.YAML, "a: 1\n", "a: 2\na: 1\n", false},
		{"", wanted, wanted + "# a comment\n", false},
	} {
		if got := (file{&node.File{Syntax: c.syntax, Content: []byte(c.wanted)}}).isSame([]byte(c.found)); got != c.same {
			t.Errorf("%q is the same as %q: got %t", c.found, c.wanted, got)
		}
	}
}
