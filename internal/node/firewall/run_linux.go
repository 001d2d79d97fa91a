package firewall

import (
	"context"
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/machine"
)

// neededSpace is the room in bytes that /etc must have. ufw and firewalld rewrite their files in place. On a full
// disk they would lose the owner's rules, and with them SSH.
const neededSpace = 1 << 20

// run runs commands of ufw or firewalld in order, and stops at the first that fails. It syncs their files, which
// neither tool does. A command that has begun is not interrupted.
func run(ctx context.Context, m machine.Machine, commands [][]string) (err error) {
	etc, err := os.Open(m.Path("/etc"))
	if err != nil {
		return err
	}
	defer etc.Close()
	var disk unix.Statfs_t
	if err := unix.Fstatfs(int(etc.Fd()), &disk); err != nil {
		return os.NewSyscallError("fstatfs", err)
	}
	if int64(disk.Bfree)*disk.Bsize < neededSpace {
		return errors.New("the disk of /etc is full, so the firewall cannot be changed safely: free some space")
	}
	defer func() { err = errors.Join(err, os.NewSyscallError("syncfs", unix.Syncfs(int(etc.Fd())))) }()
	for _, command := range commands {
		if slices.Contains(command, "--reload") {
			if err := guardReload(ctx, m); err != nil {
				return err
			}
		}
		if _, err := machine.Output(context.WithoutCancel(ctx), nil, command...); err != nil {
			return err
		}
	}
	return nil
}
