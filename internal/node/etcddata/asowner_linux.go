package etcddata

import (
	"errors"
	"os"
	"syscall"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// asOwner does what works on a copy of etcd's data as the user whom the data belongs to. That user may write where the copy lies: by a link
// in there root would change any file of the machine. And etcd, which runs as that user, must be able to read what is made.
func asOwner(m machine.Machine, do func() error) error {
	info, err := os.Lstat(m.Path(layout.EtcdMember))
	if err != nil {
		return err
	}
	user, group := files.Owner(info)
	return as(user, group, do)
}

// as has the whole process be another user for the kernel while do runs. It stays root's, and so can come back.
func as(user, group int, do func() error) (err error) {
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
