package scaffold

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
)

var update = flag.Bool("update", false, "write the golden files anew")

func three() []string { return []string{"10.0.0.11", "10.0.0.12", "10.0.0.13"} }

// TestFiles: each file is valid and formatted, and looks like the golden one.
func TestFiles(t *testing.T) {
	maintained := kubeversion.Known().Maintained().Newest()
	others := strings.Join(maintained[:len(maintained)-1], " or ")
	for name, a := range map[string]Answers{
		"single":     {Name: "one", ControlPlanes: []string{"10.0.0.11"}, User: "root"},
		"ha":         {Name: "prod", ControlPlanes: three(), Workers: []string{"10.0.0.21", "10.0.0.22"}, Endpoint: "10.0.0.100", User: "debian", PrivateKey: "~/.ssh/id_ed25519"},
		"node-local": {Name: "cloud", ControlPlanes: three(), Workers: []string{"10.96.0.21"}, User: "debian", PrivateKey: "/srv/key"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := a.Check("cluster.hcl"); err != nil {
				t.Error(err)
			}
			golden, file := filepath.Join("testdata", name+".hcl"), filepath.Join(t.TempDir(), "cluster.hcl")
			got := versiontest.Mask(strings.Replace(string(a.File()), others, "${OTHER_VERSIONS}", 1))
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
			if err := os.WriteFile(file, a.File(), 0o644); err != nil {
				t.Fatal(err)
			}
			if differs, err := hclfile.Format(file, false); differs || err != nil {
				t.Errorf("slipway fmt would change the file: %t, %v", differs, err)
			}
			c, err := config.Read(file, config.LoadOptions{NoSSH: true})
			if err != nil {
				t.Fatal(err)
			}
			if len(c.ControlPlanes()) != len(a.ControlPlanes) || len(c.Workers()) != len(a.Workers) || c.SSH.User != a.User {
				t.Errorf("the file declares %+v", c)
			}
		})
	}
}

func TestCheck(t *testing.T) {
	good := Answers{Name: "prod", ControlPlanes: three(), Endpoint: "10.0.0.100", User: "root"}
	for want, change := range map[string]func(*Answers){
		`"Prod" is not a name`:                         func(a *Answers) { a.Name = "Prod" },
		`"x\"\n}" is not a name`:                       func(a *Answers) { a.Name = "x\"\n}" },
		`"10.0.0.300" is not an IP address`:            func(a *Answers) { a.ControlPlanes[1] = "10.0.0.300" },
		`There are 2 control planes`:                   func(a *Answers) { a.ControlPlanes = a.ControlPlanes[:2] },
		`and there is none`:                            func(a *Answers) { a.ControlPlanes = nil },
		`is the address of node "cp-3" already`:        func(a *Answers) { a.Workers = []string{"10.0.0.13"} },
		`The endpoint is that of node "cp-1", but`:     func(a *Answers) { a.Endpoint = "10.0.0.11" },
		`"api.example.com" is a name`:                  func(a *Answers) { a.Endpoint = "api.example.com" },
		`"${file(\"/etc/hostname\")}" is not the name`: func(a *Answers) { a.User = `${file("/etc/hostname")}` },
	} {
		a := good
		a.ControlPlanes = three()
		change(&a)
		if err := a.Check("cluster.hcl"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "(line") {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if err := good.Check("cluster.hcl"); err != nil {
		t.Error(err)
	}
}

func TestKeyPath(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(home)
	if got := FindDefaultKey(); got != "" {
		t.Errorf("a key where there is none: %s", got)
	}
	if err := os.Mkdir(".ssh", 0o700); err != nil {
		t.Fatal(err)
	}
	hosttest.NewKey(t, ".ssh", "id_ecdsa", "ecdsa")
	elsewhere, _ := hosttest.NewKey(t, t.TempDir(), "id", "ed25519")
	for path, want := range map[string]string{"~/.ssh/id_ecdsa": "~/.ssh/id_ecdsa", ".ssh/id_ecdsa": "~/.ssh/id_ecdsa", elsewhere: elsewhere} {
		if got, err := KeyPath(path); got != want || err != nil {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
	if got := FindDefaultKey(); got != "~/.ssh/id_ecdsa" {
		t.Errorf("the usual key is %q", got)
	}
	if _, err := KeyPath("~/.ssh/id_ecdsa.pub"); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a file that others may read: %v", err)
	}
}
