//go:build linux

package lab

import "path/filepath"

// instance is a declared machine with the names of all that belongs to it on the host.
type instance struct {
	Machine
	lab    *Lab
	number int // of its cable
}

func (l *Lab) instance(i int) instance {
	return instance{Machine: l.state.Machines[i], lab: l, number: l.state.number(i)}
}

func (m instance) dir() string     { return filepath.Join(m.lab.dir, "machines", m.Name) }
func (m instance) base() string    { return m.lab.state.Bases[m.kind().name] }
func (m instance) root() string    { return filepath.Join(m.dir(), "root") }
func (m instance) upper() string   { return filepath.Join(drive{m}.path(), "upper") } // the machine's own layer
func (m instance) work() string    { return filepath.Join(drive{m}.path(), "work") }  // overlayfs needs it
func (m instance) hostKey() string { return filepath.Join(m.dir(), "ssh_host_ed25519_key") }
func (m instance) console() string { return filepath.Join(m.dir(), "console.log") }

// switchedOn exists from power on to power off, and tells a reboot from a machine killed meanwhile.
func (m instance) switchedOn() string { return filepath.Join(m.dir(), "on") }

// label is unique on the host, as nspawn wants machine names and systemd wants scopes.
func (m instance) label() string { return "lab-" + m.lab.state.Name + "-" + m.Name }

// varDisk is the machine's /var, if its kind has that as a mount of its own.
func (m instance) varDisk() string { return filepath.Join(drive{m}.path(), "disks", "var") }

// disks are the folders that bypass the root's overlay, on which containerd could not lay its own.
func (m instance) disks() map[string]string {
	if m.kind().xfs {
		return map[string]string{m.varDisk(): "/var"}
	}
	return map[string]string{
		filepath.Join(drive{m}.path(), "disks", "containerd"): "/var/lib/containerd",
		filepath.Join(drive{m}.path(), "disks", "kubelet"):    "/var/lib/kubelet",
		filepath.Join(drive{m}.path(), "disks", "etcd"):       "/var/lib/etcd",
	}
}
