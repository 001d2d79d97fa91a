package resource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// preferredID is the ID of a new user and group, unless it is taken: then the next free one below is used. It is far
// from where distributions (from 100 up) and systemd (from 999 down) allocate.
const preferredID = 379

// accounts are the numbers in /etc/passwd or /etc/group, by name.
func accounts(m machine.Machine, path string) (map[string]int, error) {
	text, err := os.ReadFile(m.Path(path))
	if err != nil {
		return nil, err
	}
	out := map[string]int{}
	for _, line := range strings.Split(string(text), "\n") {
		fields := strings.Split(line, ":") // name:password:number:…
		if len(fields) < 3 {
			continue
		}
		if id, err := strconv.Atoi(fields[2]); err == nil {
			out[fields[0]] = id
		}
	}
	return out, nil
}

func usersAndGroups(m machine.Machine) (users, groups map[string]int, err error) {
	users, err = accounts(m, "/etc/passwd")
	if err != nil {
		return nil, nil, err
	}
	groups, err = accounts(m, "/etc/group")
	return users, groups, err
}

// FindAccount returns the user ID and the group ID of the named account. For a user or a group that does not exist, it
// returns a free ID. It changes nothing.
func FindAccount(m machine.Machine, name string) (node.Account, error) {
	users, groups, err := usersAndGroups(m)
	if err != nil {
		return node.Account{}, err
	}
	taken := slices.Concat(slices.Collect(maps.Values(users)), slices.Collect(maps.Values(groups)))
	free := preferredID
	for slices.Contains(taken, free) {
		free--
	}
	a := node.Account{Name: name, User: free, Group: free}
	if id, there := users[name]; there {
		a.User = id
	}
	if id, there := groups[name]; there {
		a.Group = id
	}
	return a, nil
}

type account struct{ *node.Account }

// lacking says what of a is not there: "user", "group".
func (a account) lacking(m machine.Machine) (out []string, err error) {
	users, groups, err := usersAndGroups(m)
	if err != nil {
		return nil, err
	}
	for _, part := range []struct {
		kind string
		ids  map[string]int
		want int
	}{{"group", groups, a.Group}, {"user", users, a.User}} {
		switch id, there := part.ids[a.Name]; {
		case !there:
			out = append(out, part.kind)
		case id != part.want:
			return nil, fmt.Errorf("%s %s has number %d now, not %d: somebody has changed it, so plan again", part.kind,
				a.Name, id, part.want)
		}
	}
	return out, nil
}

func (a account) diff(_ context.Context, p *Pass) (*node.Change, error) {
	lacks, err := a.lacking(p.Machine)
	if err != nil || len(lacks) == 0 {
		return nil, err
	}
	return &node.Change{Action: node.Create, After: fmt.Sprintf("system user %d, group %d", a.User, a.Group)}, nil
}

// claim notes what of it is ours.
func (a account) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	lacks, err := a.lacking(p.Machine)
	e.Created, e.Before = len(lacks) > 0, strings.Join(lacks, " ")
	return err
}

func (a account) apply(ctx context.Context, p *Pass) error {
	lacks, err := a.lacking(p.Machine)
	if err != nil {
		return err
	}
	user, group := strconv.Itoa(a.User), strconv.Itoa(a.Group)
	if slices.Contains(lacks, "group") {
		err = shadow(ctx, p.Machine, "groupadd", "--system", "--gid", group, "--", a.Name)
	}
	if err == nil && slices.Contains(lacks, "user") {
		err = shadow(ctx, p.Machine, "useradd", "--system", "--uid", user, "--gid", group, "--no-create-home",
			"--home-dir", "/nonexistent", "--shell", "/usr/sbin/nologin", "--", a.Name)
	}
	return err
}

// releaseAccount removes the user and the group if Slipway created them, even if the user still runs a process.
func (p *Pass) releaseAccount(ctx context.Context, e *inventory.Entry, name string) error {
	users, groups, err := usersAndGroups(p.Machine)
	if err != nil {
		return err
	}
	ours := strings.Fields(e.Before)
	if _, there := users[name]; there && slices.Contains(ours, "user") {
		if err := shadow(ctx, p.Machine, "userdel", "--force", "--", name); err != nil {
			return err
		}
		if _, groups, err = usersAndGroups(p.Machine); err != nil { // it may have taken the group along
			return err
		}
	}
	if _, there := groups[name]; there && slices.Contains(ours, "group") {
		return shadow(ctx, p.Machine, "groupdel", "--", name)
	}
	return nil
}

// shadow calls one of the programs that change /etc/passwd and its like.
func shadow(ctx context.Context, m machine.Machine, program string, args ...string) error {
	if m.Root != "" {
		args = append([]string{"--prefix", m.Root}, args...)
	}
	_, err := machine.Output(ctx, nil, append([]string{program}, args...)...)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: install the distribution's package with it (passwd or shadow-utils)", err)
	}
	if err != nil {
		return err
	}
	return durable.SyncDir(m.Path("/etc")) // the program syncs the new files, but not their names
}
