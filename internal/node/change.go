package node

import (
	"encoding/json"
	"slices"
	"strings"
)

// Action is what a Change does to its resource.
type Action string

// The actions of a [Change]. Start applies to systemd units, and Restart to those and to static pods.
const (
	Create  Action = "create"
	Update  Action = "update"
	Delete  Action = "delete"
	Start   Action = "start"
	Restart Action = "restart"
)

// Change is one difference between a machine and its State.
type Change struct {
	ID     ResourceID `json:"id"` // Resource.ID
	Action Action     `json:"action"`
	// Before and After are the texts to show a reader: file contents for text, one line for
	// everything else, "sha256:…" for binaries, and "hmac-sha256:…" for secrets.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
	Reason string `json:"reason,omitempty"` // such as "inputs changed: file /etc/containerd/config.toml"
	Blobs  []Blob `json:"blobs,omitempty"`  // must be in the machine's blob store before the change is made
	// EndsContainers is set if containerd runs, and starts anew with an empty store.
	EndsContainers bool `json:"endsContainers,omitempty"`
	// Host is set if the resource comes from a host block, before or after the change.
	Host bool `json:"host,omitempty"`
}

// OnlyAtBoot reports whether c only makes a sysctl's present value last through reboots. No unit restarts for that.
func (c Change) OnlyAtBoot() bool {
	return c.ID.Kind() == KindSysctl && c.Action == Update && c.Before == c.After
}

// EndsContainers reports whether one of changes has [Change.EndsContainers].
func EndsContainers(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.EndsContainers })
}

// UnfinishedID is the [Change.ID] of a pseudo-change. It says that partial states were applied to the machine and no
// complete one followed, so a revert would still undo them. Converging a complete state clears it.
const UnfinishedID ResourceID = "unfinished change"

// IsUnfinished reports whether changes contains the [UnfinishedID] change.
func IsUnfinished(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.ID == UnfinishedID })
}

// OwnRegistry is the registry host in the names of Slipway's own images. No user's image has it.
const OwnRegistry = "slipway.local"

// UserImage returns the name of the image with that resource ID, if it is one that a user has added to the bundle.
func UserImage(id ResourceID) (ref string, ok bool) {
	return id.Name(), id.Kind() == KindImage && !strings.HasPrefix(id.Name(), OwnRegistry+"/")
}

// DescribeAsDrift says what has happened to a resource that needs c to return to its last applied state.
func (c Change) DescribeAsDrift() string {
	if c.Action == Create {
		return string(c.ID) + " is missing"
	}
	return string(c.ID) + " was changed"
}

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
