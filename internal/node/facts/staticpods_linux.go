package facts

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// ListManifests returns the paths of the files that the kubelet reads as static pods, whatever their names end in.
func ListManifests(m machine.Machine) (paths []string, err error) {
	entries, err := os.ReadDir(m.Path(layout.Manifests))
	for _, e := range entries {
		path := layout.Manifests + "/" + e.Name()
		if info, err := os.Stat(m.Path(path)); !strings.HasPrefix(e.Name(), ".") && (err != nil || info.Mode().IsRegular()) {
			paths = append(paths, path)
		}
	}
	return paths, machine.Ignore(fs.ErrNotExist, err)
}

// ReadManifest returns the static pod in a file. It fails if the pod has no container.
func ReadManifest(m machine.Machine, path string) (*corev1.Pod, error) {
	text, err := os.ReadFile(m.Path(path))
	if err != nil {
		return nil, err
	}
	pod := new(corev1.Pod)
	if err = yaml.Unmarshal(text, pod); err == nil && len(pod.Spec.Containers) == 0 {
		err = errors.New("it declares no container")
	}
	return pod, err
}

func listStaticPods(m machine.Machine) (out []node.StaticPodFile, err error) {
	paths, err := ListManifests(m)
	for _, path := range paths {
		file := node.StaticPodFile{Path: path}
		if pod, err := ReadManifest(m, path); err == nil {
			file.Pod = pod.Name
		}
		out = append(out, file)
	}
	return out, err
}
