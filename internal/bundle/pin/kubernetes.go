package pin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"golang.org/x/mod/modfile"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// KubernetesModule is the module that Kubernetes is compiled from.
const KubernetesModule = "k8s.io/kubernetes"

// EtcdModfile returns the modfile in distro/etcd for a version of Kubernetes. The etcd of the default version has go.mod.
func EtcdModfile(kubernetes string) string {
	if minor := kubeversion.Etcd(kubernetes); minor != kubeversion.Etcd(kubeversion.Default()) {
		return minor + ".mod"
	}
	return "go.mod"
}

// PinKubernetes writes the modfile of m for one release of Kubernetes, such as 1.30.2, and the file of sums beside it.
//
// The requirements, the go version and the GODEBUG settings are upstream's, so that what is compiled is what upstream
// tested. Only the minimums raise a version. What Slipway adds to the program comes from the modfile of like, which is
// for another release. These additions never raise the version of a module that Kubernetes uses.
//
// The same inputs give the same files. After an error, the files are incomplete.
func (m Module) PinKubernetes(ctx context.Context, version string, like Module, minimums Minimums) error {
	template, err := like.parse()
	if err != nil {
		return err
	}
	// With the known sums, Go checks unchanged modules even if it has no checksum database.
	known, err := like.Read()
	if err != nil {
		return err
	}
	if err := os.WriteFile(SumFile(m.Path()), []byte(known.Sum), 0o644); err != nil {
		return err
	}
	if err := m.startFromUpstream(ctx, version, template); err != nil {
		return err
	}
	held, err := m.raiseBuildList(ctx, minimums)
	if err != nil {
		return err
	}
	added := Versions{}
	for _, r := range template.Require {
		if !r.Indirect && held[r.Mod.Path] == "" && !strings.HasPrefix(r.Mod.Path, "k8s.io/") {
			added[r.Mod.Path] = r.Mod.Version
		}
	}
	maps.Copy(added, minimums.Raise(added))
	if err := m.Require(added); err != nil {
		return err
	}
	return m.Hold(ctx, held)
}

// startFromUpstream writes a modfile with upstream's requirements and the tools of template.
func (m Module) startFromUpstream(ctx context.Context, version string, template *modfile.File) error {
	text := fmt.Appendf(nil, "module %s\n", template.Module.Mod.Path)
	if err := os.WriteFile(m.Path(), text, 0o644); err != nil {
		return err
	}
	upstream, released, err := m.upstream(ctx, version)
	if err != nil {
		return err
	}
	text = fmt.Appendf(text, "\ngo %s\n\n", upstream.Go.Version)
	for _, d := range upstream.Godebug {
		text = fmt.Appendf(text, "godebug %s=%s\n", d.Key, d.Value)
	}
	text = fmt.Appendf(text, "\nrequire %s v%s // released %s\n\nrequire (\n",
		KubernetesModule, version, released.UTC().Format(time.RFC3339))
	for _, r := range upstream.Require {
		text = fmt.Appendf(text, "\t%s %s // indirect\n", r.Mod.Path, r.Mod.Version)
	}
	// Upstream replaces each staging repository by a directory. That only works in its own tree, so the published
	// module takes its place.
	text = append(text, ")\n\nreplace (\n"...)
	for _, r := range upstream.Replace {
		if strings.HasPrefix(r.New.Path, "./staging/") {
			text = fmt.Appendf(text, "\t%s => %[1]s v0.%s\n", r.Old.Path, strings.TrimPrefix(version, "1."))
		}
	}
	text = append(text, ")\n\ntool (\n"...)
	for _, t := range template.Tool {
		text = fmt.Appendf(text, "\t%s\n", t.Path)
	}
	return os.WriteFile(m.Path(), append(text, ")\n"...), 0o644)
}

// upstream fetches the go.mod of a release, and the time of its commit.
func (m Module) upstream(ctx context.Context, version string) (*modfile.File, time.Time, error) {
	var info struct {
		GoMod string
		Time  time.Time
	}
	out, err := m.run(ctx, "list", "-m", "-json", KubernetesModule+"@v"+version)
	if err != nil {
		return nil, info.Time, exit.Errorf(exit.Failed, "cannot fetch Kubernetes %s: %w", version, err).
			WithRemedy("if it is not released, name one of these: `go list -m -versions " + KubernetesModule + "`")
	}
	if err := json.Unmarshal([]byte(out), &info); err != nil {
		return nil, info.Time, fmt.Errorf("read what go list says of Kubernetes %s: %w", version, err)
	}
	f, err := Module{Modfile: info.GoMod}.parse()
	if err == nil && f.Go == nil {
		err = fmt.Errorf("%s has no go line", info.GoMod)
	}
	return f, info.Time, err
}

// raiseBuildList applies the minimums, and returns the resulting versions of all modules that are not replaced.
func (m Module) raiseBuildList(ctx context.Context, minimums Minimums) (Versions, error) {
	required, err := m.Required()
	if err != nil {
		return nil, err
	}
	if err := m.Require(minimums.Raise(required)); err != nil {
		return nil, err
	}
	out, err := m.run(ctx, "list", "-m", "-f", "{{if not (or .Main .Replace)}}{{.Path}} {{.Version}}{{end}}", "all")
	versions := Versions{}
	for line := range strings.Lines(out) {
		if path, version, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			versions[path] = version
		}
	}
	return versions, err
}

// KubernetesLibraries returns the versions of the k8s.io libraries and of the dependencies of k8s.io/apiserver. The modfile must
// come from [Module.PinKubernetes].
func (m Module) KubernetesLibraries(ctx context.Context) (Versions, error) {
	goMod, err := m.run(ctx, "list", "-m", "-f", "{{.GoMod}}", "k8s.io/apiserver")
	if err != nil {
		return nil, err
	}
	used, err := Module{Modfile: strings.TrimSpace(goMod)}.Required()
	if err != nil {
		return nil, err
	}
	versions, err := m.Required()
	maps.DeleteFunc(versions, func(path, _ string) bool {
		return path == KubernetesModule || used[path] == "" && !strings.HasPrefix(path, "k8s.io/")
	})
	return versions, err
}

var released = regexp.MustCompile(regexp.QuoteMeta(KubernetesModule) + ` v\S+ // (?:indirect; )?released (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)\n`)

// KubernetesReleaseTime returns the time of the pinned Kubernetes release in RFC 3339 format. [Module.PinKubernetes]
// records it in the modfile.
func (m Module) KubernetesReleaseTime() (string, error) {
	text, err := os.ReadFile(m.Path())
	if err != nil {
		return "", err
	}
	match := released.FindSubmatch(text)
	if match == nil {
		return "", fmt.Errorf("%s does not say when its Kubernetes was released: run make pin", m.Path())
	}
	return string(match[1]), nil
}

// SumFile returns the path of the checksum file that belongs to a modfile, such as go.sum for go.mod.
func SumFile(modfile string) string {
	return strings.TrimSuffix(modfile, filepath.Ext(modfile)) + ".sum"
}
