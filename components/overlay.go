package components

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/node"
)

// overlayHeader begins the first line of a configuration file that has fields from the cluster file. A digest of those
// fields follows.
const overlayHeader = "# With settings of the cluster file: "

// withOverlay merges overlay into the fields of program's configuration. It returns an error if overlay has a protected
// field, so that a stored declaration cannot set one either.
func withOverlay(program string, fields, overlay map[string]any) (map[string]any, error) {
	for path, value := range kubeflags.Leaves(overlay) {
		if refusal := kubeflags.FieldRefusal(program, path, value); refusal != "" {
			return nil, errors.New(refusal)
		}
	}
	config.Merge(fields, overlay)
	return fields, nil
}

// headerFor returns the comment that begins a configuration file with this overlay, or nil for an empty overlay.
func headerFor(overlay map[string]any) []byte {
	if len(overlay) == 0 {
		return nil
	}
	return []byte(overlayHeader + digest(overlay) + "\n")
}

// digest returns a short hash of values, which must not be secret.
func digest(values ...any) string {
	text, _ := json.Marshal(values) //nolint:errchkjson // the values are those of JSON documents
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:6])
}

// ChangesOverlay reports whether c changes the fields that the cluster file gives the kubelet or containerd. Many of
// them affect only new pods, and some make the kubelet reject those that run.
func ChangesOverlay(c node.Change) bool {
	header := func(text string) string {
		if first, _, _ := strings.Cut(text, "\n"); strings.HasPrefix(first, overlayHeader) {
			return first
		}
		return ""
	}
	isConfig := c.ID == node.KindFile.ID(layout.KubeletConfig) || c.ID == node.KindFile.ID(layout.ContainerdConf)
	return isConfig && c.Action == node.Update && header(c.Before) != header(c.After)
}
