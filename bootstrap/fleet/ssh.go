package fleet

import (
	"fmt"
	"os"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/sshconfig"
	"github.com/slipway/slipway/internal/config"
)

// sshOptions returns [sshRoute] with the sudo password, which it reads from the operator's file.
func sshOptions(n config.Node) (host.Options, error) {
	o := sshRoute(n)
	if path := n.SSH.SudoPasswordFile; path != "" {
		password, err := os.ReadFile(path)
		if err != nil {
			return o, fmt.Errorf("read the sudo password: %w", err)
		}
		o.SudoPassword = password
	}
	return o, nil
}

// sshRoute returns the address, the user, the keys and the bastions for an SSH connection to n.
func sshRoute(n config.Node) host.Options {
	o := host.Options{
		Name: n.Name, Address: n.Address.String(), Port: n.SSH.Port, User: n.SSH.User,
		PrivateKey: n.SSH.PrivateKey, KnownHosts: n.SSH.KnownHosts, Timeout: n.SSH.Timeout,
		Direct: n.SSH.Direct, Alias: n.SSH.Alias, IP: n.Address,
	}
	if n.SSHAddress != "" {
		o.Address = n.SSHAddress
	}
	for _, b := range n.SSH.Bastions {
		o.Bastions = append(o.Bastions,
			host.Hop{Address: b.Address, Port: b.Port, User: b.User, PrivateKey: b.PrivateKey})
	}
	return o
}

// operatorSSH is what all SSH connections of one command know of the operator. The zero value has no configuration, and
// asks no questions.
type operatorSSH struct {
	config *sshconfig.Config
	asker  *askpass.Asker
}

// newOperatorSSH returns the SSH configuration of this process's user. If sink is a live display, it pauses for
// questions.
func newOperatorSSH(sink event.Sink) operatorSSH {
	return operatorSSH{new(sshconfig.Config), askpass.New(func() func() { return PauseDisplay(sink) })}
}

// PauseDisplay frees the terminal until resume is called. It does nothing unless sink is a live display.
func PauseDisplay(sink event.Sink) (resume func()) {
	if display, ok := sink.(interface{ Pause() (resume func()) }); ok {
		return display.Pause()
	}
	return func() {}
}
