package kubeflags

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
)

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
