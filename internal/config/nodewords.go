package config

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// readRole reads the role, "" for a wrong one. It knows what others call the same.
func readRole(s hclfile.Section) Role {
	text, ok := s.Text("role")
	if !ok {
		return ""
	}
	roles := []string{string(ControlPlane), string(Worker), string(LoadBalancer)}
	elsewhere := map[string]Role{"master": ControlPlane, "controller": ControlPlane, "server": ControlPlane, "agent": Worker, "node": Worker, "lb": LoadBalancer}
	if meant := elsewhere[text]; meant != "" {
		s.ErrorAbout(s.At("role"), "Unknown role", text, "role must be %s. Write %q.", hclfile.AnyOf(roles), meant)
		return ""
	}
	return Role(s.Choice("role", "", roles...))
}

// nodeAddress reads the address; the zero Addr when there is none to go on with.
func nodeAddress(s hclfile.Section) netip.Addr {
	text, ok := s.Text("address")
	if !ok {
		return netip.Addr{}
	}
	a, err := netip.ParseAddr(text)
	if err != nil {
		s.Errorf(s.At("address"), "Bad address", "%q is not an IP address, such as 10.0.0.11. %s", text, addressRemedy(text))
		return netip.Addr{}
	}
	if wrong := unusable(a); wrong != "" {
		s.Errorf(s.At("address"), "Bad address", "%s Use the address that the other nodes reach the machine at.", wrong)
		return netip.Addr{}
	}
	return a
}

// addressRemedy says what to do with more, or something else, than an address.
func addressRemedy(text string) string {
	if p, err := netip.ParsePrefix(text); err == nil {
		return fmt.Sprintf("Leave out the mask: %q.", p.Addr())
	}
	if a, err := netip.ParseAddrPort(text); err == nil {
		return fmt.Sprintf("Write %q. SSH's port, if it is not 22, goes into a block: ssh { port = … }", a.Addr())
	}
	if user, host, ok := strings.Cut(text, "@"); ok {
		return fmt.Sprintf("Write %q. The user goes into a block: ssh { user = %q }", host, user)
	}
	return "Certificates and etcd need the address itself; a name to reach the machine by goes into ssh_address."
}
