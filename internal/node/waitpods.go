package node

import (
	"errors"
	"strings"
	"time"
)

// WaitRequest asks a machine to wait until it runs given versions of its static pods. The machine itself is asked, because
// the API can be a minute out of date after a kubelet restart.
type WaitRequest struct {
	Annotation string            `json:"annotation"` // key of the annotation whose value identifies a pod's version
	Pods       map[string]string `json:"pods"`       // wanted annotation value, by the pod's name in its manifest
	Timeout    time.Duration     `json:"patience"`   // nanoseconds
}

// WaitResult is the response to [WaitRequest].
type WaitResult struct {
	// Missing says which pods do not run in the wanted version, and why. It is empty if all do.
	Missing []string `json:"missing,omitempty"`
	// Exits counts how often the container has exited, by pod name. It has only pods whose container is down now.
	Exits map[string]int `json:"ended,omitempty"`
}

// Err returns an error that lists the missing pods, or nil if there are none.
func (a WaitResult) Err() error {
	if len(a.Missing) == 0 {
		return nil
	}
	return errors.New(strings.Join(a.Missing, "; "))
}
