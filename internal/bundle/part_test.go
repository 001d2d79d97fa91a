package bundle

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const distroDir = "../../distro"

// modulesOf names the modules whose version is the part's. Parts that are all ours have none.
func modulesOf(part string) []string {
	switch part {
	case "kube":
		return []string{"k8s.io/kubernetes"}
	case "etcd":
		return []string{"go.etcd.io/etcd/server/v3", "go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/etcdutl/v3", "go.etcd.io/etcd/api/v3"}
	case "containerd", "containerd-shim-runc-v2":
		return []string{"github.com/containerd/containerd/v2"}
	case "crictl":
		return []string{"sigs.k8s.io/cri-tools"}
	case "runc":
		return []string{"github.com/opencontainers/runc"}
	case "bridge", "host-local", "loopback", "portmap":
		return []string{"github.com/containernetworking/plugins"}
	case "flannel":
		return []string{"github.com/flannel-io/flannel"}
	case "metrics-server":
		return []string{"sigs.k8s.io/metrics-server"}
	case "metallb":
		return []string{"go.universe.tf/metallb"}
	case "local-path-provisioner":
		return []string{"github.com/rancher/local-path-provisioner"}
	case "coredns":
		return []string{"github.com/coredns/coredns"}
	}
	return nil
}

func TestPartsArePinnedByTheirModfiles(t *testing.T) {
	for _, version := range SupportedKubernetes() {
		parts, err := Parts(version)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range parts {
			t.Run(version+"/"+p.Name, func(t *testing.T) { checkPinned(t, p) })
		}
	}
}

// programsIn gives the version of each program in a part.
func programsIn(p Part) map[string]string {
	programs := map[string]string{p.Name: p.Version}
	maps.Copy(programs, p.Holds)
	return programs
}

func checkPinned(t *testing.T, p Part) {
	dir := filepath.Join(distroDir, p.Dir)
	modfile := p.Modfile
	if modfile == "" {
		modfile = "go.mod"
	}
	text, err := os.ReadFile(filepath.Join(dir, modfile))
	if err != nil {
		t.Fatal(err)
	}
	pinned := map[string]string{} // version by module
	for name, version := range programsIn(p) {
		for _, module := range modulesOf(name) {
			pinned[module] = version
		}
	}
	for module, version := range pinned {
		line := regexp.MustCompile(`(?m)^\s*(?:require )?` + regexp.QuoteMeta(module) + ` v(\S+)`)
		switch m := line.FindSubmatch(text); {
		case m == nil:
			t.Errorf("%s requires no %s", modfile, module)
		case string(m[1]) != version:
			t.Errorf("%s requires %s v%s, the table says %s", modfile, module, m[1], version)
		}
		sum, err := os.ReadFile(filepath.Join(dir, strings.TrimSuffix(modfile, ".mod")+".sum"))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(sum), module+" v"+version+" h1:") {
			t.Errorf("no checksum of %s v%s", module, version)
		}
	}
	if !strings.HasPrefix(p.Package, ".") && !strings.Contains(string(text), p.Package+"\n") {
		t.Errorf("%s has no tool line for %s", modfile, p.Package)
	}
	if strings.HasPrefix(p.Package, ".") {
		if _, err := os.Stat(filepath.Join(dir, p.Package, "main.go")); err != nil {
			t.Error(err)
		}
	}
}

// Each staging repository must be replaced by the release of the same commit, or code of two
// releases would be mixed.
func TestKubeReplacesStagingByTheSameRelease(t *testing.T) {
	replaced := regexp.MustCompile(`(?m)^\s*(k8s\.io/\S+) => (\S+) v(\S+)$`)
	for _, version := range SupportedKubernetes() {
		parts, err := Parts(version)
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(distroDir, "kube", parts[0].Modfile))
		if err != nil {
			t.Fatal(err)
		}
		lines := replaced.FindAllSubmatch(text, -1)
		if len(lines) < 30 {
			t.Errorf("%s replaces only %d modules", parts[0].Modfile, len(lines))
		}
		want := "0." + strings.TrimPrefix(version, "1.")
		for _, m := range lines {
			if string(m[1]) != string(m[2]) || string(m[3]) != want {
				t.Errorf("%s: %s is replaced by %s v%s, want itself at v%s", parts[0].Modfile, m[1], m[2], m[3], want)
			}
		}
	}
}

// A package is compiled once for all programs, if they hold it and all that it imports in the same versions.
func TestProgramsShareKubernetesLibraries(t *testing.T) {
	versions := SupportedKubernetes()
	parts, err := Parts(versions[len(versions)-1])
	if err != nil {
		t.Fatal(err)
	}
	kube := modulesIn(t, "distro/kube/"+parts[0].Modfile)
	client := requiredBy(t, "k8s.io/client-go") // what else they have in common may differ
	client["k8s.io/client-go"] = "itself"
	for file, remedy := range map[string]string{
		"go.mod":               "run distro/kube/pin.sh for each version of Kubernetes if ours is newer, and else go get it",
		"distro/addons/go.mod": "run distro/addons/pin.sh",
	} {
		for module, version := range modulesIn(t, file) {
			if want := kube[module]; client[module] != "" && want != "" && version != want {
				t.Errorf("%s has %s %s, Kubernetes has %s: %s", file, module, version, want, remedy)
			}
		}
	}
}

// requiredBy are the modules that a module of this program requires.
func requiredBy(t *testing.T, module string) map[string]string {
	t.Helper()
	path, err := exec.Command("go", "list", "-m", "-f", "{{.GoMod}}", module).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, path)
	}
	return modulesIn(t, strings.TrimSpace(string(path)))
}

// modulesIn are the versions of modules in a go.mod; one that is replaced has that of its replacement.
func modulesIn(t *testing.T, file string) map[string]string {
	t.Helper()
	if !filepath.IsAbs(file) {
		file = filepath.Join(distroDir, "..", file)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text, _, _ = bytes.Cut(text, []byte("\nexclude "))
	modules := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^(?:require |\t)(\S+) (?:=> \S+ )?(v\S+)(?: // indirect)?$`).FindAllSubmatch(text, -1) {
		modules[string(m[1])] = string(m[2]) // replace lines come last
	}
	return modules
}

func TestPartNamesAndOutputsAreUnique(t *testing.T) {
	parts, err := Parts("1.36.3")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]string{}
	for _, p := range parts {
		for _, name := range append([]string{p.Output}, p.Links...) {
			if other := seen[name]; other != "" {
				t.Errorf("%s is made by %s and by %s", name, other, p.Name)
			}
			seen[name] = p.Name
		}
	}
}

func TestPartsOfUnsupportedVersion(t *testing.T) {
	for _, version := range []string{"1.36.2", "v1.36.3", "1.36", ""} {
		_, err := Parts(version)
		if err == nil {
			t.Errorf("Parts(%q) gave no error", version)
			continue
		}
		for _, supported := range SupportedKubernetes() {
			if !strings.Contains(err.Error(), supported) {
				t.Errorf("Parts(%q): the error does not offer %s: %v", version, supported, err)
			}
		}
	}
}

func TestPackageListsExist(t *testing.T) {
	for _, list := range []string{"loadbalancer", "kube-proxy"} {
		text, err := os.ReadFile(filepath.Join(distroDir, "debian", list+".txt"))
		if err != nil {
			t.Fatal(err)
		}
		// A comment shows the command to try by hand; it must name the packages that the list names.
		names := regexp.MustCompile(`(?m)^[a-z0-9][a-z0-9+.-]+`).FindAllString(string(text), -1)
		if include := "--include=" + strings.Join(names, ","); !strings.Contains(string(text), include+" ") {
			t.Errorf("%s.txt lists %s, but its command does not say %s", list, names, include)
		}
	}
}
