package node

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/migrate"
)

// OperationFile is the path at which a control plane stores the [Operation] that has claimed it.
const OperationFile = layout.Home + "/operation.json"

// OperationVariable is the environment variable in which a request names the [Operation] that it belongs to, as JSON.
const OperationVariable = "SLIPWAY_OPERATION"

// Operation describes a running command that changes the cluster. Control planes store it as a lock that also works
// while the API is down. As long as a machine stores one, only its operator can change that machine.
type Operation struct {
	Command  string    `json:"verb"`     // such as "apply"
	Operator string    `json:"operator"` // identifies the user, the computer and the state directory
	Begun    time.Time `json:"begun"`
	Step     string    `json:"step,omitempty"`
	Cluster  string    `json:"cluster"`        // the cluster's ID
	Claimed  bool      `json:"kept,omitempty"` // the machine must have it stored, or refuse the request
}

// ApplyCommand is the [Operation.Command] of apply and rollback.
const ApplyCommand = "apply"

// RestoreCommand is the [Operation.Command] of restore.
const RestoreCommand = "backup restore"

// RecoverCommand is the [Operation.Command] of etcd recover.
const RecoverCommand = "etcd recover"

// OperationTimeout is how long the [OperationFile] stays valid after it was last touched. Then another operator may
// finish the operation: see [ClaimRequest.Succeeds].
const OperationTimeout = time.Minute

// OperationTimedOut reports whether an [OperationFile] that was last touched at that time is no longer valid.
func OperationTimedOut(touched time.Time) bool { return time.Since(touched).Abs() > OperationTimeout }

// ParseOperation decodes the content of [OperationFile].
func ParseOperation(text []byte) (*Operation, error) {
	o := new(Operation)
	if err := json.Unmarshal(text, o); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; if nobody is changing this cluster, delete the file", OperationFile, err)
	}
	o.Command = migrate.LockCommand(o.Command)
	return o, nil
}

// String describes the command, its operator, its start and its step, for messages.
func (o Operation) String() string {
	text := fmt.Sprintf("slipway %s by %s, begun %s", o.Command, o.Operator, o.Begun.UTC().Format("2006-01-02 15:04:05 MST"))
	if o.Step != "" {
		text += ", at the step " + o.Step
	}
	return text
}

// ClaimRequest asks a machine to store an [Operation], which locks other operators out.
type ClaimRequest struct {
	Operation Operation `json:"operation"`
	Break     bool      `json:"break,omitempty"` // replace any operation of another operator once it has timed out
	Force     bool      `json:"force,omitempty"` // replace it also while it runs
	// Succeeds names the commands whose operations are replaced once they have timed out.
	Succeeds []string `json:"succeeds,omitempty"`
}

// ClaimResult is the response to [ClaimRequest]. It is zero if the machine belongs to another cluster.
type ClaimResult struct {
	Granted bool       `json:"kept"`            // the machine has stored the operation
	Other   *Operation `json:"other,omitempty"` // another operator's operation, which prevented that
}
