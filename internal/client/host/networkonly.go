package host

import (
	"context"
	"fmt"
	"net"
)

// Beside is another machine, named so, to which there is no way but what it offers to the network: it is dialled from here, and no command
// ever runs.
type Beside string

// Run implements Host. It fails.
func (b Beside) Run(_ context.Context, c Command) error {
	return fmt.Errorf("%s: there is no way from this machine to run %s there", b, c.Args[0])
}

// Dial implements Host.
func (b Beside) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b, err)
	}
	return conn, nil
}

// String names the machine for messages.
func (b Beside) String() string { return string(b) }

// Close implements Host; there is nothing to close.
func (b Beside) Close() error { return nil }
