package node

import (
	"fmt"
	"path/filepath"
	"time"
)

// Validate returns an error unless the directory and the pods in h are plain file names that do not start with a dot.
func (h Halt) Validate() error {
	if h.Aside == "" || h.Aside != filepath.Base(h.Aside) || h.Aside[0] == '.' {
		return fmt.Errorf("halt: %q is no name of a directory", h.Aside)
	}
	for _, pod := range h.Pods {
		if pod == "" || pod != filepath.Base(pod) || pod[0] == '.' {
			return fmt.Errorf("halt: %q is no name of a static pod", pod)
		}
	}
	return nil
}

// Stopped is the [Halt.Aside] directory for manifests that the next converge writes again anyway.
const Stopped = "stopped"

// Halt asks a machine to stop static pods by moving their manifests aside. They stay stopped until the manifests
// return.
type Halt struct {
	// Pods are the names of the manifests, without .yaml. Each pod runs a program of the same name.
	Pods []string `json:"pods"`
	// Aside is the name of the directory in Slipway's home that the manifests are moved to.
	Aside string `json:"aside"`
	// Kubelet also stops and disables the kubelet.
	Kubelet bool `json:"kubelet,omitempty"`
	// Afresh restarts the kubelet, so that it forgets the pods and can start others of the same names.
	Afresh bool `json:"afresh,omitempty"`
	// Grace is how long the kubelet may take to stop the pods. Then they are stopped without it.
	Grace time.Duration `json:"grace"`
}
