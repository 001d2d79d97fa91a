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
	// fillTimer is the transient systemd unit that deletes the ballast file when its time is over. A reboot loses it.
	fillTimer = "slipway-drill-mend"
	// tmpfilesPath is the tmpfiles.d file that deletes the ballast file on boot, before anything needs etcd's disk.
	tmpfilesPath = "/etc/tmpfiles.d/slipway-drill-ballast.conf"
)

// tmpfilesConfig is the content of [tmpfilesPath]. "r!" removes a path on boot only. The file also removes itself.
// https://www.freedesktop.org/software/systemd/man/252/tmpfiles.d.html
const tmpfilesConfig = `# slipway drill disk-full fills etcd's disk with this file. A timer removes it; a machine that restarts has lost that timer.
r! ` + node.BallastFile + `
r! ` + tmpfilesPath + `
`

// scheduleFree arranges for the ballast file to be deleted after that time, or at the next boot if that is earlier.
func scheduleFree(ctx context.Context, m machine.Machine, after time.Duration) error {
	err := files.Replace(m.Path(tmpfilesPath), 0o644, 0, func(w io.Writer) error {
		_, err := io.WriteString(w, tmpfilesConfig)
		return err
	})
	if err != nil {
		return err
	}
	when := fmt.Sprintf("--on-active=%d", int(after/time.Second))
	_, err = machine.Output(ctx, nil, "systemd-run", "--quiet", "--collect", "--unit="+fillTimer, when, "rm", "-f",
		m.Path(node.BallastFile), m.Path(tmpfilesPath))
	return err
}

// FreeDisk undoes [FillDisk]: it deletes the ballast file and stops the timer that would have. A disk that is not filled is
// not an error.
func FreeDisk(ctx context.Context, m machine.Machine) error {
	for _, path := range []string{node.BallastFile, tmpfilesPath} { // in this order: cut off between them, the next boot finishes
		if err := durable.Remove(m.Path(path)); err != nil {
			return err
		}
	}
	// As a pattern, which no unit need match: one whose time has come is gone.
	_, err := machine.Output(ctx, nil, "systemctl", "stop", fillTimer+"*.timer")
	return err
}

// FreeDiskIfFilled calls [FreeDisk] if [FillDisk] has left a file. Otherwise it does nothing, and needs no systemd.
func FreeDiskIfFilled(ctx context.Context, m machine.Machine) error {
	for _, path := range []string{node.BallastFile, tmpfilesPath} {
		if _, err := os.Lstat(m.Path(path)); err == nil {
			return FreeDisk(ctx, m)
		}
	}
	return nil
}
