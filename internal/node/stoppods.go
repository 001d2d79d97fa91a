package node

import (
	"fmt"
	"path/filepath"
	"time"
)

// Validate returns an error unless the directory and the pods in h are plain file names that do not start with a dot.
func (h StopRequest) Validate() error {
	if h.AsideDir == "" || h.AsideDir != filepath.Base(h.AsideDir) || h.AsideDir[0] == '.' {
		return fmt.Errorf("halt: %q is no name of a directory", h.AsideDir)
	}
	for _, pod := range h.Pods {
		if pod == "" || pod != filepath.Base(pod) || pod[0] == '.' {
			return fmt.Errorf("halt: %q is no name of a static pod", pod)
		}
	}
	return nil
}

// StoppedManifestsDir is the [StopRequest.Aside] directory for manifests that the next converge writes again anyway.
const StoppedManifestsDir = "stopped"

// StopRequest asks a machine to stop static pods by moving their manifests aside. They stay stopped until the manifests
// return.
type StopRequest struct {
	// Pods are the names of the manifests, without .yaml. Each pod runs a program of the same name.
	Pods []string `json:"pods"`
	// AsideDir is the name of the directory in Slipway's home that the manifests are moved to.
	AsideDir string `json:"aside"`
	// StopKubelet also stops and disables the kubelet.
	StopKubelet bool `json:"kubelet,omitempty"`
	// RestartKubelet restarts the kubelet, so that it forgets the pods and can start others of the same names.
	RestartKubelet bool `json:"afresh,omitempty"`
	// Grace is how long the kubelet may take to stop the pods. Then they are stopped without it.
	Grace time.Duration `json:"grace"`
}
