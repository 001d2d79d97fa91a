package journal

import (
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/pki"
)

// RotationError returns the error that the rotation r is unfinished, with the commands that end it.
func RotationError(f *fleet.Fleet, r pki.Rotation) error {
	return exit.New(exit.Input, "the rotation of "+JoinKeys(r.Keys)+" is unfinished",
		"end it first: "+f.CommandLine("certs rotate")+" && "+f.CommandLine("certs rotate --finish"))
}

// JoinKeys returns the names of keys as a phrase.
func JoinKeys(keys []pki.Key) string {
	var names []string
	for _, key := range keys {
		names = append(names, string(key))
	}
	return fleet.JoinWithAnd(names)
}
