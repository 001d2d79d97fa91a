package host

import (
	"context"
	"fmt"
	"net"
)

// NetworkOnly is a [Host] for another machine on which no command can be run. Its value is the machine's name. Dial connects
// directly from this machine, and Run always fails.
type NetworkOnly string

// Run implements [Host]. It always returns an error.
func (b NetworkOnly) Run(_ context.Context, c Command) error {
	return fmt.Errorf("%s: there is no way from this machine to run %s there", b, c.Args[0])
}

// Dial implements [Host]. It connects directly from this machine.
func (b NetworkOnly) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b, err)
	}
	return conn, nil
}

// String names the machine for messages.
func (b NetworkOnly) String() string { return string(b) }

// Close implements Host; there is nothing to close.
func (b NetworkOnly) Close() error { return nil }
