package lock

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/user"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
)

// operatorFile holds a random ID. It distinguishes state directories that had the same path, as in successive CI jobs.
const operatorFile = "operator"

// ensureOperatorID writes [operatorFile] if it is missing.
func ensureOperatorID(f *fleet.Fleet) error {
	var id string
	found, err := f.Dir.Get(operatorFile, &id)
	if err != nil || found {
		return err
	}
	return f.Dir.Put(operatorFile, strings.ToLower(rand.Text()[:6]))
}

// Operator returns the identity of this command's operator: user, host and state directory. Only one command at a time
// can lock a state directory, so an earlier command with the same identity has ended.
func Operator(f *fleet.Fleet) (string, error) {
	name, host := "somebody", "an unnamed host"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if h, err := os.Hostname(); err == nil {
		host = h
	}
	if f.Dir == nil {
		return name + "@" + host, nil
	}
	var id string
	if found, err := f.Dir.Get(operatorFile, &id); err != nil || !found {
		return fmt.Sprintf("%s@%s:%s", name, host, f.Dir.Path()), err
	}
	return fmt.Sprintf("%s@%s:%s (%s)", name, host, f.Dir.Path(), id), nil
}
