package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
)

func TestDrillsAreAgreedTo(t *testing.T) {
	operator(t)
	silent := load(t, source(t, one), LoadOptions{})
	willing := load(t, source(t, one+"drill { allow = [\"upgrade\"] }\n"), LoadOptions{})
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"the file allows it":     {willing.CheckDrillAllowed("upgrade", ""), ""},
		"another drill":          {willing.CheckDrillAllowed("watch", ""), `drill { allow = ["watch"] }`},
		"nobody said so":         {silent.CheckDrillAllowed("upgrade", ""), "--accept drill=prod"},
		"the cluster is named":   {silent.CheckDrillAllowed("upgrade", "prod"), ""},
		"another one is named":   {silent.CheckDrillAllowed("upgrade", "test"), `names "test", and the file's cluster is "prod"`},
		"the place is told, too": {silent.CheckDrillAllowed("upgrade", ""), "cluster.hcl line 2"},
	} {
		t.Run(name, func(t *testing.T) {
			switch {
			case c.want == "" && c.err != nil:
				t.Error(c.err)
			case c.want != "" && (c.err == nil || !strings.Contains(c.err.Error(), c.want)):
				t.Errorf("%v, want %q", c.err, c.want)
			}
		})
	}
}

// TestAnotherVersionThanTheFiles: a drill upgrades to what the file does not say yet.
func TestAnotherVersionThanTheFiles(t *testing.T) {
	operator(t)
	path := source(t, strings.Replace(one, kubeversion.Default(), versiontest.Previous(), 1))
	if c := load(t, path, LoadOptions{Kubernetes: kubeversion.Default()}); c.Kubernetes != kubeversion.Default() {
		t.Error(c.Kubernetes)
	}
	if c := load(t, path, LoadOptions{}); c.Kubernetes != versiontest.Previous() {
		t.Error(c.Kubernetes)
	}
}

func TestWriteVersion(t *testing.T) {
	operator(t)
	var text = "# mine\ncluster \"prod\" { \n  kubernetes   =   \"" + versiontest.Previous() + "\" # not yet\n}\nnode \"cp-1\" {\n  role    = \"control-plane\"\n  address = \"10.0.0.11\"\n}\n"
	path := source(t, text)
	link := filepath.Join(t.TempDir(), "link.hcl")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	c := load(t, link, LoadOptions{})
	if err := c.WriteVersion(kubeversion.Default()); err != nil {
		t.Fatal(err)
	}
	if got := string(read(t, path)); got != strings.Replace(text, versiontest.Previous(), kubeversion.Default(), 1) {
		t.Errorf("the file is now\n%s", got)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v %v", info.Mode(), err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the link is one no more: %v", err)
	}
}

// TestWriteVersionOfAComputedOne changes nothing.
func TestWriteVersionOfAComputedOne(t *testing.T) {
	operator(t)
	text := "variable \"v\" { default = \"" + versiontest.Previous() + "\" }\n" + strings.Replace(one, `"`+kubeversion.Default()+`"`, "var.v", 1)
	path := source(t, text)
	err := load(t, path, LoadOptions{}).WriteVersion(kubeversion.Default())
	if err == nil || !strings.Contains(err.Error(), "line 4: kubernetes = var.v is computed") {
		t.Error(err)
	}
	if got := string(read(t, path)); got != text {
		t.Errorf("the file is now\n%s", got)
	}
}

// TestWriteVersionOfAnEditedFile: what was read is not what is there any more.
func TestWriteVersionOfAnEditedFile(t *testing.T) {
	operator(t)
	path := source(t, one)
	c := load(t, path, LoadOptions{})
	write(t, path, []byte("# a line more\n"+one), 0o644)
	if err := c.WriteVersion(versiontest.Previous()); err == nil {
		t.Errorf("the file is now\n%s", read(t, path))
	}
}

func TestWriteVersionInAFileOfWindows(t *testing.T) {
	text := strings.ReplaceAll(one, "\n", "\r\n")
	path := source(t, "\ufeff"+text)
	if err := load(t, path, LoadOptions{NoSSH: true}).WriteVersion(versiontest.Previous()); err != nil {
		t.Fatal(err)
	}
	if got, want := string(read(t, path)), strings.Replace(text, kubeversion.Default(), versiontest.Previous(), 1); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
