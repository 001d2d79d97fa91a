package firewall

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node/machine"
)

// unsavedInFirewalld lists what a reload would close, because only the runtime configuration allows it. SSH may depend
// on it.
func unsavedInFirewalld(ctx context.Context, m machine.Machine) (lost []string, err error) {
	saved, loaded, err := readFirewalld(ctx, "--list-all-zones")
	for _, zone := range slices.Sorted(maps.Keys(loaded)) {
		for _, key := range []string{"services", "ports", "protocols", "sources", "forward-ports", "interfaces", richRules} {
			for _, value := range without(loaded[zone][key], saved[zone][key]) {
				if key == richRules && !strings.Contains(value, " accept") || key == "interfaces" && isOfNetworkManager(m, value) {
					continue
				}
				lost = append(lost, value+" in zone "+zone)
			}
		}
	}
	return lost, err
}

// isOfNetworkManager reports whether NetworkManager puts the interface back into its zone after a reload.
func isOfNetworkManager(m machine.Machine, name string) bool {
	link, err := net.InterfaceByName(name)
	return err == nil && m.Field(fmt.Sprint("/run/NetworkManager/devices/", link.Index), "managed=") == "true"
}

// guardReload returns an error if a reload of firewalld would close anything.
func guardReload(ctx context.Context, m machine.Machine) error {
	lost, err := unsavedInFirewalld(ctx, m)
	if err != nil || len(lost) == 0 {
		return err
	}
	return fmt.Errorf("firewalld must be reloaded, which would close what is not saved: %s; "+
		"save it with firewall-cmd --runtime-to-permanent, or drop it with firewall-cmd --reload", strings.Join(lost, ", "))
}
