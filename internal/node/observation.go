package node

import "encoding/json"

// Observation is what a machine reports before a plan is made: its facts, and whether it has drifted.
type Observation struct {
	Facts Facts `json:"facts"`
	// InSyncDigest is the [State.Digest] of the last applied state if the machine still matches that, and "" otherwise. A
	// state with this digest needs no diff.
	InSyncDigest string `json:"settled,omitempty"`
}

// Digest returns the SHA-256 digest of s as JSON. It changes when anything in s does.
func (s State) Digest() (string, error) {
	text, err := json.Marshal(s)
	return Hash(text), err
}
