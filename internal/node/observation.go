package node

import "encoding/json"

// Observation is what a machine says at the beginning of a plan.
type Observation struct {
	Facts Facts `json:"facts"`
	// Settled is the Digest of the State that was last applied, if the machine does not differ from that. The same State then needs no Diff.
	Settled string `json:"settled,omitempty"`
}

// Digest changes when anything in s does.
func (s State) Digest() (string, error) {
	text, err := json.Marshal(s)
	return Hash(text), err
}
