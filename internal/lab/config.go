//go:build linux

package lab

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// DefaultName is the name of a lab if the user gives none.
const DefaultName = "default"

// Config describes the lab that [Up] creates. A zero field takes its default.
type Config struct {
	Dir    string       // not on overlayfs; default "build/lab" or "build/lab-NAME"
	Cache  string       // directory that holds the base systems; default "build/cache"
	Mirror string       // Debian mirror for the base system; default is mmdebstrap's
	Name   string       // unique on the host, 1 to 9 of a-z and 0-9; default "default"
	Subnet netip.Prefix // default 10.77.0.0/24; the host gets the first address
	Nodes  []Machine

	// NAT gives each machine two interfaces, as Vagrant does: eth0 with 10.0.2.15, the same on every
	// machine, and the default route; eth1 with the machine's own address.
	NAT bool

	// IPv6Only leaves the machines without IPv4, except on loopback. Each has only the IPv6 counterpart of its address.
	IPv6Only bool

	// Restart is a command that is given a machine's name when that machine has rebooted itself, and
	// calls Lab.Restart. Without one a machine that reboots stays off until Start.
	Restart []string

	// BMC is a command that calls ServeBMC. Without one the machines have no management controller and no resolver.
	BMC []string
}

// Machine is the configuration of one lab machine: its name, address and resource limits.
type Machine struct {
	Name    string     `json:"name"`
	Address netip.Addr `json:"address"`
	Kind    string     `json:"kind,omitempty"`   // one of [KindNames]; default [DefaultKind]
	Memory  int64      `json:"memory,omitempty"` // limit in bytes; 0 for none
	CPUs    float64    `json:"cpus,omitempty"`   // limit in processors, such as 0.5; 0 for none

	// LoopDisk gives the machine a file system of its own, in a file. [Lab.Kill] then loses all that was not synced.
	LoopDisk bool `json:"loopDisk,omitempty"`
}

var (
	labName     = regexp.MustCompile(`^[a-z0-9]{1,9}$`)
	machineName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)
)

// complete returns c with defaults filled in and paths made absolute, or every fault it has.
func (c Config) complete() (Config, error) {
	if c.Name == "" {
		c.Name = DefaultName
	}
	if !labName.MatchString(c.Name) {
		return c, fmt.Errorf("lab name %q: want 1 to 9 of a-z and 0-9 (interface names are short)", c.Name)
	}
	if c.Dir == "" {
		c.Dir = DefaultDir(c.Name)
	}
	if c.Cache == "" {
		c.Cache = filepath.Join("build", "cache")
	}
	if !c.Subnet.IsValid() {
		c.Subnet = netip.MustParsePrefix("10.77.0.0/24")
	}
	c.Subnet = c.Subnet.Masked()
	var err error
	if c.Dir, err = filepath.Abs(c.Dir); err != nil {
		return c, err
	}
	if c.Cache, err = filepath.Abs(c.Cache); err != nil {
		return c, err
	}
	return c, errors.Join(checkPath(c.Dir), checkPath(c.Cache), c.checkNodes())
}

// DefaultDir returns the default directory of the named lab, relative to the working directory.
func DefaultDir(name string) string {
	if name == "" || name == DefaultName {
		return filepath.Join("build", "lab")
	}
	return filepath.Join("build", "lab-"+name)
}

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

// checkPath refuses what mount options and nspawn's --bind would take apart.
func checkPath(path string) error {
	if strings.ContainsAny(path, ":,\\\n\"'") {
		return fmt.Errorf("folder %q: a lab's path cannot hold a colon, comma, quote or backslash", path)
	}
	return nil
}

func (c Config) checkNodes() error {
	if !c.Subnet.Addr().Is4() || c.Subnet.Bits() > 29 {
		return fmt.Errorf("subnet %s: want an IPv4 range of /29 or wider", c.Subnet)
	}
	if len(c.Nodes) == 0 {
		return errors.New("a lab needs at least one machine")
	}
	var faults []error
	names, addresses := map[string]bool{}, map[netip.Addr]string{gateway(c.Subnet): "the bridge"}
	for _, m := range c.Nodes {
		switch holder, taken := addresses[m.Address]; {
		case !machineName.MatchString(m.Name):
			faults = append(faults, fmt.Errorf("machine name %q: want 1 to 40 of a-z, 0-9 and inner hyphens", m.Name))
		case m.kind().name == "":
			faults = append(faults, fmt.Errorf("machine %s: unknown kind %q: want one of %s",
				m.Name, m.Kind, strings.Join(KindNames(), ", ")))
		case names[m.Name]:
			faults = append(faults, fmt.Errorf("machine %s is declared twice", m.Name))
		case !c.Subnet.Contains(m.Address):
			faults = append(faults, fmt.Errorf("machine %s: address %s lies outside the lab's subnet %s", m.Name, m.Address, c.Subnet))
		case taken:
			faults = append(faults, fmt.Errorf("machine %s: address %s belongs to %s", m.Name, m.Address, holder))
		}
		names[m.Name], addresses[m.Address] = true, m.Name
	}
	for _, arg := range c.Restart {
		if strings.ContainsAny(arg, "'\n") {
			faults = append(faults, fmt.Errorf("restart command %q: no quotes or line breaks in it", arg))
		}
	}
	return errors.Join(faults...)
}
