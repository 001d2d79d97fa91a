package components

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// EtcdMarkFile returns the marker file inside etcd's data directory for the member with the given cluster token and name.
// etcd starts only if that file exists. Otherwise a member whose disk is not mounted would start an empty cluster, or
// vote without its log.
func EtcdMarkFile(token, name string) *node.File {
	sum := sha256.Sum256([]byte(token + "/" + name))
	return &node.File{
		Path: layout.EtcdMark + hex.EncodeToString(sum[:8]), Mode: 0o600,
		Content: fmt.Appendf(nil, "This is the data of etcd member %s, which entered with the token %s. etcd does not start without this file.\n", name, token),
		Once:    "etcd's data is missing: is the disk mounted that belongs at " + layout.Etcd + "?",
	}
}

// markVariable gives distro/etcd the path of the mark, which it checks each time its container starts.
const markVariable = "SLIPWAY_ETCD_MARK"

// markLink returns the link by which etcd's pod mounts mark. The kubelet checks a hostPath only when the pod starts.
// When a container restarts, containerd makes a directory in place of a missing source, but fails at a dangling link.
func markLink(mark *node.File) *node.File {
	return &node.File{Path: layout.EtcdMarkLink + strings.TrimPrefix(mark.Path, layout.EtcdMark), Link: mark.Path}
}
