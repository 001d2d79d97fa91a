// Package kubeflags lists the flags and feature gates of the control-plane components in each minor version, and
// the fields of the configuration files of the kubelet, kube-proxy and containerd. It decides which of them a cluster
// file may set. Tests in distro/ generate its tables.
package kubeflags

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

//go:embed *.json
var files embed.FS

// Release lists the flags, feature gates and unstable APIs of one minor version of Kubernetes or etcd. Releases are
// shared, and must not be modified.
type Release struct {
	Version  string                       `json:"version"`  // minor version: 1.30
	Programs map[string]map[string]string `json:"programs"` // by program and flag: "", "deprecated", or "deprecated: " and advice
	Gates    map[string]Gate              `json:"gates"`    // feature gates by name; the programs of a release share them
	Kinds    map[string]string            `json:"kinds"`    // the kinds of each alpha and beta API version, separated by spaces
}

// Gate is the maturity and the default of a feature gate.
type Gate struct {
	Stage  string // ALPHA, BETA, GA or DEPRECATED
	On     bool   // enabled by default
	Locked bool   // locked to its default
}

// UnmarshalText parses a gate in the form of the embedded tables, such as "GA on locked".
func (g *Gate) UnmarshalText(text []byte) error {
	words := strings.Fields(string(text))
	if len(words) < 2 {
		return fmt.Errorf("feature gate %q: expected a stage, and on or off", text)
	}
	*g = Gate{Stage: words[0], On: words[1] == "on", Locked: slices.Contains(words[2:], "locked")}
	return nil
}

// tables are all of them, by file, read once.
var tables = sync.OnceValues(func() (map[string]*Release, error) {
	entries, err := files.ReadDir(".")
	if err != nil {
		return nil, err
	}
	all := map[string]*Release{}
	for _, e := range entries {
		text, err := files.ReadFile(e.Name())
		if err != nil {
			return nil, err
		}
		r := new(Release)
		if err := json.Unmarshal(text, r); err != nil {
			return nil, fmt.Errorf("table %s: %w", e.Name(), err)
		}
		all[e.Name()] = r
	}
	return all, nil
})

// Kubernetes returns a [Release] for each supported minor version of Kubernetes, oldest first.
func Kubernetes() ([]*Release, error) {
	all, err := tables()
	if err != nil {
		return nil, err
	}
	var out []*Release
	for _, name := range slices.Sorted(maps.Keys(all)) { // by minor version, which has two digits
		if strings.HasPrefix(name, "kubernetes-") {
			out = append(out, all[name])
		}
	}
	return out, nil
}

// Etcd returns the [Release] of the etcd that a version of Kubernetes gets.
func Etcd(kubernetes string) (*Release, error) {
	all, err := tables()
	if err != nil {
		return nil, err
	}
	return all["etcd-"+kubeversion.Etcd(kubernetes)+".json"], nil
}

// FlagNames returns the sorted names of the flags that program accepts.
func (r *Release) FlagNames(program string) []string {
	return slices.Sorted(maps.Keys(r.Programs[program]))
}

// GateNames returns the sorted names of the release's feature gates.
func (r *Release) GateNames() []string { return slices.Sorted(maps.Keys(r.Gates)) }

// Has reports whether the program takes the flag.
func (r *Release) Has(program, flag string) bool {
	_, has := r.Programs[program][flag]
	return has
}

// Removed reports whether a built-in kind is of an alpha or beta API that the release does not have.
// apiVersion is as in an object: apps/v1beta1.
func (r *Release) Removed(apiVersion, kind string) bool {
	version := apiVersion[strings.LastIndexByte(apiVersion, '/')+1:]
	return (strings.Contains(version, "alpha") || strings.Contains(version, "beta")) && !slices.Contains(strings.Fields(r.Kinds[apiVersion]), kind)
}

// GateSetting is one Name=value entry of a --feature-gates flag.
type GateSetting struct {
	Gate  string
	Value string // as written; not validated
}

// ParseGates splits the value of --feature-gates, such as "A=true,B=false", into its entries. It does not validate them.
func ParseGates(value string) (out []GateSetting) {
	for _, one := range strings.Split(value, ",") {
		if one = strings.TrimSpace(one); one == "" {
			continue
		}
		name, set, _ := strings.Cut(one, "=")
		out = append(out, GateSetting{strings.TrimSpace(name), strings.TrimSpace(set)})
	}
	return out
}

//go:embed fields
var fieldFiles embed.FS

// The programs whose configuration files a cluster file can add to.
const (
	Kubelet    = "kubelet"
	KubeProxy  = "kube-proxy"
	Containerd = "containerd"
)

// Shape describes the values that a configuration file, or one of its fields, takes. It is one of:
//
//   - a map[string]any with the Shape of each field, or with the single key "*" if any key is allowed;
//   - a []any with the Shape of a list's elements;
//   - a string: "duration", "quantity", "any", or the name of a basic Go type.
type Shape = any

// Fields returns the [Shape] of program's configuration file in a minor version of Kubernetes, such as 1.30. It returns
// nil for an unknown version. All versions have the same containerd.
func Fields(program, minor string) (Shape, error) {
	name := "fields/kubernetes-" + minor + ".json"
	if program == Containerd {
		name = "fields/containerd.json"
	}
	text, err := fieldFiles.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var programs map[string]Shape
	if err := errors.Join(err, json.Unmarshal(text, &programs)); err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	return programs[program], nil
}
