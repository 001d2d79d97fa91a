package node

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// InventoryFile is the path of the file in which a machine lists the resources that Slipway manages. The file also has
// the fields of an [Owner].
const InventoryFile = layout.Home + "/inventory.json"

// RecordFile is the path of a control plane's copy of the record of what was applied to the cluster.
const RecordFile = layout.Home + "/record.json"

// OwnerVariable is the environment variable in which a request names the [Owner] that it expects, as JSON.
const OwnerVariable = "SLIPWAY_OWNER"

// Owner is the cluster and the node that a machine belongs to. It is zero for a machine that is in no cluster.
type Owner struct {
	Cluster     string `json:"cluster"`               // ID
	ClusterName string `json:"clusterName,omitempty"` // "" in a request that does not know it
	Node        string `json:"node"`
}

// Admit returns [ErrForeign] unless the machine is in no cluster, or the request names its cluster and its node.
// An empty cluster ID or node in the request matches nothing. Cluster names are compared if both are known.
func (o Owner) Admit(request Owner) error {
	renamed := o.ClusterName != "" && request.ClusterName != "" && o.ClusterName != request.ClusterName
	if o.Cluster == "" || o.Cluster == request.Cluster && o.Node == request.Node && !renamed {
		return nil
	}
	return ForeignError(o, request)
}

// String describes the node and its cluster for messages. It removes control characters, because the fields come from a
// machine.
func (o Owner) String() string {
	cluster := "a cluster"
	if o.ClusterName != "" {
		cluster = fmt.Sprintf("cluster %q", o.ClusterName)
	}
	id := "id " + o.Cluster
	switch {
	case o.Cluster == "":
		id = "id unknown"
	case IsCopyID(o.Cluster):
		id += ", a restored copy"
	}
	return sanitize.Line(fmt.Sprintf("node %s of %s (%s)", cmp.Or(o.Node, "(unnamed)"), cluster, id))
}

// ErrForeign matches the errors that [ForeignError] returns.
var ErrForeign = errors.New("the machine has another owner")

// ForeignError returns the error about a request for a machine that belongs to another cluster or is another node.
func ForeignError(owner, request Owner) error {
	return exit.Errorf(exit.Machine, "this machine is %s, but the command is for %s", owner, request).WithKind(ErrForeign)
}

// NewCopyID returns a new ID for a restored copy of the cluster with that ID.
func NewCopyID(id string) string { return OriginalID(id) + "-" + strings.ToLower(rand.Text()[:8]) }

// OriginalID returns the ID of the cluster that id is a copy of, or id itself if it is no copy.
func OriginalID(id string) string {
	original, _, _ := strings.Cut(id, "-")
	return original
}

// IsCopyID reports whether id is that of a restored copy.
func IsCopyID(id string) bool { return OriginalID(id) != id }
