package lock

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/user"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
)

// operatorFile tells one state directory from others that were at the same path, as in one job of a CI and the next.
const operatorFile = "operator"

func nameOperator(f *fleet.Fleet) error {
	var id string
	found, err := f.Dir.Get(operatorFile, &id)
	if err != nil || found {
		return err
	}
	return f.Dir.Put(operatorFile, strings.ToLower(rand.Text()[:6]))
}

// Operator names who runs the command: user, host and state directory. Only one run at a time has a state directory,
// so an earlier run of the same operator has ended.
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
