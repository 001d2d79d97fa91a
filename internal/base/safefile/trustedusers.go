package safefile

import (
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

	accounts "github.com/moby/sys/user"
)

// trusted are the users whose files may be used.
type trusted struct {
	users  []int
	passwd string // path
	group  string // path
}

// caller returns the trusted users: root, the current user and, under sudo, the user who called sudo.
func caller() trusted {
	t := trusted{users: []int{0}, passwd: "/etc/passwd", group: "/etc/group"}
	if id := os.Geteuid(); id != 0 {
		t.users = append(t.users, id)
	} else if id, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && id > 0 {
		t.users = append(t.users, id)
	}
	return t
}

// has reports whether nobody is in the group but trusted users. Many systems give each user a group of the same name,
// and let it write to whatever the user makes.
func (t trusted) has(gid int) bool {
	if gid == 0 {
		return true // by the same rule as sudo's
	}
	groups, err := accounts.ParseGroupFileFilter(t.group, func(g accounts.Group) bool { return g.Gid == gid })
	if err != nil || len(groups) == 0 {
		return false // who is in it only a directory such as LDAP knows
	}
	var named []string
	for _, g := range groups {
		named = append(named, g.List...)
	}
	members, err := accounts.ParsePasswdFileFilter(t.passwd, func(u accounts.User) bool { return u.Gid == gid || slices.Contains(named, u.Name) })
	if err != nil {
		return false
	}
	known := map[string]bool{"": true}
	for _, m := range members {
		if !slices.Contains(t.users, m.Uid) {
			return false
		}
		known[m.Name] = true
	}
	return !slices.ContainsFunc(named, func(name string) bool { return !known[name] })
}

// names are the trusted users for people to read: "root and alice".
func (t trusted) names() string {
	var out []string
	for _, id := range t.users {
		out = append(out, nameOf(id))
	}
	return strings.Join(out, " and ")
}

func nameOf(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return "user " + strconv.Itoa(id)
}
