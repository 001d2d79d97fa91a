package etcddata

import (
	"errors"
	"os"
	"syscall"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// asOwner calls do as the user who owns etcd's data. That user can plant links in the copy, through which root could
// overwrite any file. etcd also runs as that user, and must be able to read the result.
func asOwner(m machine.Machine, do func() error) error {
	info, err := os.Lstat(m.Path(layout.EtcdMember))
	if err != nil {
		return err
	}
	user, group := files.Owner(info)
	return asUser(user, group, do)
}

// asUser calls do with the effective user and group of the whole process changed. The real user stays root, so it can
// switch back.
func asUser(user, group int, do func() error) (err error) {
	was, wasGroup := os.Geteuid(), os.Getegid()
	if user == was {
		return do()
	}
	groups, err := syscall.Getgroups()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, become(was, wasGroup, groups)) }()
	if err := become(user, group, nil); err != nil {
		return err
	}
	return do()
}

// become goes by way of root, who alone may change groups.
func become(user, group int, groups []int) error {
	if err := syscall.Setresuid(-1, 0, -1); err != nil {
		return err
	}
	if err := syscall.Setgroups(groups); err != nil {
		return err
	}
	if err := syscall.Setresgid(-1, group, -1); err != nil {
		return err
	}
	return syscall.Setresuid(-1, user, -1)
}
