package fault

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// fillTimer is the unit that empties a disk which nobody came back to empty. It is gone when the machine restarts.
	fillTimer = "slipway-drill-mend"
	// bootEmptier empties it when the machine has restarted meanwhile: systemd reads it before it starts anything that wants etcd's disk.
	bootEmptier = "/etc/tmpfiles.d/slipway-drill-ballast.conf"
)

// emptying is what bootEmptier says. "r!" removes at boot only, not when somebody runs systemd-tmpfiles on a machine that runs. It
// removes itself, too: once is enough. https://www.freedesktop.org/software/systemd/man/252/tmpfiles.d.html
const emptying = `# slipway drill disk-full fills etcd's disk with this file. A timer removes it; a machine that restarts has lost that timer.
r! ` + node.BallastFile + `
r! ` + bootEmptier + `
`

// scheduleFree arranges for the ballast file to be deleted after that time, or at the next boot if that is earlier.
func scheduleFree(ctx context.Context, m machine.Machine, after time.Duration) error {
	err := files.Replace(m.Path(bootEmptier), 0o644, 0, func(w io.Writer) error {
		_, err := io.WriteString(w, emptying)
		return err
	})
	if err != nil {
		return err
	}
	when := fmt.Sprintf("--on-active=%d", int(after/time.Second))
	_, err = machine.Output(ctx, nil, "systemd-run", "--quiet", "--collect", "--unit="+fillTimer, when, "rm", "-f", m.Path(node.BallastFile), m.Path(bootEmptier))
	return err
}

// Empty undoes [Fill]: it deletes the ballast file and stops the timer that would have. A disk that is not filled is
// not an error.
func Empty(ctx context.Context, m machine.Machine) error {
	for _, path := range []string{node.BallastFile, bootEmptier} { // in this order: cut off between them, the next boot finishes
		if err := durable.Remove(m.Path(path)); err != nil {
			return err
		}
	}
	// As a pattern, which no unit need match: one whose time has come is gone.
	_, err := machine.Output(ctx, nil, "systemctl", "stop", fillTimer+"*.timer")
	return err
}

// FreeDiskIfFilled calls [Empty] if [Fill] has left a file. Otherwise it does nothing, and needs no systemd.
func FreeDiskIfFilled(ctx context.Context, m machine.Machine) error {
	for _, path := range []string{node.BallastFile, bootEmptier} {
		if _, err := os.Lstat(m.Path(path)); err == nil {
			return Empty(ctx, m)
		}
	}
	return nil
}
