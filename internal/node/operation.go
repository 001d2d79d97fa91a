package node

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
)

// OperationFile is where a control plane keeps the Operation that has it for itself.
const OperationFile = layout.Home + "/operation.json"

// OperationVariable is where a verb that changes a machine finds the Operation that it is part of.
const OperationVariable = "SLIPWAY_OPERATION"

// Operation is a verb that changes a cluster. Control planes keep it where the API cannot tell others of it: while the API does not serve,
// or is about to be stopped. As long as one is kept, nobody but its operator changes the machine.
type Operation struct {
	Verb     string    `json:"verb"`
	Operator string    `json:"operator"` // who, where, and by which state directory
	Begun    time.Time `json:"begun"`
	Step     string    `json:"step,omitempty"`
	Cluster  string    `json:"cluster"`        // its id
	Kept     bool      `json:"kept,omitempty"` // the machine keeps it, or is to do nothing
}

// ApplyVerb is the Verb of apply and rollback.
const ApplyVerb = "apply"

// ApplyTimeout is how long the OperationFile of an apply stays valid after it was last touched. Then any operator may finish the apply.
// Other operations never time out.
const ApplyTimeout = time.Minute

// ReadOperation is what OperationFile holds.
func ReadOperation(text []byte) (*Operation, error) {
	o := new(Operation)
	if err := json.Unmarshal(text, o); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; if nobody is changing this cluster, delete the file", OperationFile, err)
	}
	return o, nil
}

func (o Operation) String() string {
	text := fmt.Sprintf("slipway %s by %s, begun %s", o.Verb, o.Operator, o.Begun.UTC().Format("2006-01-02 15:04:05 MST"))
	if o.Step != "" {
		text += ", at the step " + o.Step
	}
	return text
}

// Claim asks a machine to keep an Operation.
type Claim struct {
	Operation Operation `json:"operation"`
	Break     bool      `json:"break,omitempty"` // also in the place of another operator's
}

// Claimed is what became of a Claim. A machine of another cluster keeps nothing, and has no Other.
type Claimed struct {
	Kept  bool       `json:"kept"`
	Other *Operation `json:"other,omitempty"` // that the machine keeps instead
}
