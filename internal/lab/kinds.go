//go:build linux

package lab

import (
	"cmp"
	"slices"
	"strings"
)

// DefaultKind is the kind of a machine that names none.
const DefaultKind = "debian12"

// kind is a recipe for a base system. All kinds are built from Debian's packages.
type kind struct {
	name     string
	suite    string
	packages string // separated by white space
	setup    string // a script in base/ that runs after base/setup.sh, or ""
	xfs      bool   // the machine has a loop disk with XFS, and /var is a mount of its own
}

const (
	minimalPackages = "systemd systemd-sysv openssh-server"
	serverPackages  = minimalPackages + " udev dbus iproute2 iptables nftables conntrack kmod procps ca-certificates" +
		" ethtool socat ipset curl sudo"
)

func kinds() []kind {
	return []kind{
		{name: DefaultKind, suite: "bookworm", packages: serverPackages},
		{name: "debian13", suite: "trixie", packages: serverPackages},
		{
			name: "like-ubuntu", suite: "trixie", setup: "like-ubuntu.sh",
			packages: serverPackages + " ufw systemd-resolved netplan.io cloud-init sudo-rs",
		},
		{name: "like-rocky", suite: "trixie", setup: "like-rocky.sh", packages: serverPackages + " firewalld", xfs: true},
		{name: "minimal", suite: "trixie", setup: "minimal.sh", packages: minimalPackages + " kmod"},
	}
}

// KindNames returns the values that [Machine.Kind] may have.
func KindNames() []string {
	var names []string
	for _, k := range kinds() {
		names = append(names, k.name)
	}
	return names
}

// kind returns the machine's kind, or the zero kind if its name is unknown.
func (m Machine) kind() kind {
	all := kinds()
	if i := slices.IndexFunc(all, func(k kind) bool { return k.name == cmp.Or(m.Kind, DefaultKind) }); i >= 0 {
		return all[i]
	}
	return kind{}
}

func (m Machine) hasLoopDisk() bool { return m.LoopDisk || m.kind().xfs }

// packageList returns the packages as mmdebstrap's --include takes them.
func (k kind) packageList() string { return strings.Join(strings.Fields(k.packages), ",") }
