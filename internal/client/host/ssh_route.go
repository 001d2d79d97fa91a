package host

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/sshconfig"
)

// target is one SSH server on the way to a machine, with the settings of [Options] laid over those of the operator's
// SSH configuration. Its User is never "".
type target struct {
	sshconfig.Host
	privateKey   string // that Options names; it replaces IdentityFiles
	proxyCommand string // "" to connect by TCP
	// moreKnownHosts is a file that counts if KnownHosts says nothing about the server. New keys belong there.
	moreKnownHosts string
	formerAddress  string // as Options.FormerAddress
}

func (t target) addr() string { return net.JoinHostPort(t.HostName, strconv.Itoa(t.Port)) }

// knownName returns the name of the server in known_hosts.
func (t target) knownName() string {
	return strings.ToLower(cmp.Or(t.HostKeyAlias, knownhosts.Normalize(t.addr())))
}

// route is the servers on the way to a machine: the bastions first to last, and then the machine itself.
type route []target

// name returns what messages call element i of the route to the named node.
func (r route) name(node string, i int) string {
	machine := r[len(r)-1]
	name := displayName(node, machine.HostName, machine.Port)
	if i < len(r)-1 {
		return fmt.Sprintf("%s: bastion %s", name, r[i].addr())
	}
	return name
}

// maxJumpDepth limits jump hosts that are reached through jump hosts of their own.
const maxJumpDepth = 8

// resolve returns the route to the machine. Bastions and Direct replace ProxyJump and ProxyCommand.
func (o *Options) resolve(ctx context.Context) (r route, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", cmp.Or(o.Name, o.Address), err)
		}
	}()
	for _, b := range o.Bastions {
		h, err := o.Config.Lookup(ctx, b.Address, b.User, b.Port)
		if err != nil {
			return nil, err
		}
		r = append(r, o.declared(h, b.PrivateKey))
	}
	h, err := o.lookupMachine(ctx)
	if err != nil {
		return nil, err
	}
	r = append(r, o.declared(h, o.PrivateKey))
	r[len(r)-1].formerAddress = o.FormerAddress
	if o.Direct {
		return r, nil
	}
	// As in OpenSSH, only the first server of a chain is reached in the way that its own settings say.
	for range maxJumpDepth {
		if len(r[0].Jumps) == 0 {
			r[0].proxyCommand = r[0].ProxyCommand(r[0].User)
			return r, nil
		}
		var jumps route
		for _, j := range r[0].Jumps {
			h, err := o.Config.Lookup(ctx, j.Name, j.User, j.Port)
			if err != nil {
				return nil, err
			}
			h.User = cmp.Or(h.User, h.LocalUser)
			jumps = append(jumps, target{Host: h, moreKnownHosts: o.KnownHosts})
		}
		r = append(jumps, r...)
	}
	return nil, exit.Errorf(exit.Input, "ProxyJump of the SSH configuration leads in a circle through %s", r[0].HostName).
		WithRemedy("give the jump host the setting ProxyJump none")
}

// declared returns the target for a server that o names.
func (o *Options) declared(h sshconfig.Host, privateKey string) target {
	h.User = cmp.Or(h.User, "root")
	if o.KnownHosts != "" {
		h.KnownHosts = []string{o.KnownHosts}
	}
	if privateKey != "" {
		h.IdentityFiles = []string{privateKey}
	}
	return target{Host: h, privateKey: privateKey}
}

var interfaceName = regexp.MustCompile(`^[\w.-]+$`)

// lookupMachine returns what the SSH configuration says about the machine. Only o.Alias and IP addresses are looked up.
// The zone of an address is left out, because it is free text that may come from a cluster.
func (o *Options) lookupMachine(ctx context.Context) (sshconfig.Host, error) {
	addr, notIP := netip.ParseAddr(o.Address)
	if o.Alias != "" {
		// An alias that leads to another address may be a node of the same name in another cluster.
		h, err := o.Config.Lookup(ctx, o.Alias, o.User, o.Port)
		if o.Alias == o.Address || err == nil && h.HostName == o.Address {
			return h, err
		}
		// The alias is only a guess. If the whole configuration is broken, the next lookup says so.
		if err != nil && notIP != nil && !o.IP.IsValid() {
			return h, err
		}
	}
	if zone := addr.Zone(); zone != "" {
		if !interfaceName.MatchString(zone) {
			return sshconfig.Host{}, fmt.Errorf("the zone of the SSH address %q is not the name of an interface", o.Address)
		}
		bare := addr.WithZone("").String()
		h, err := o.Config.Lookup(ctx, bare, o.User, o.Port)
		if h.HostName == bare && h.ProxyCommand("") == "" {
			h.HostName = o.Address
		}
		return h, err
	}
	if notIP == nil {
		return o.Config.Lookup(ctx, o.Address, o.User, o.Port)
	}
	if !o.IP.IsValid() {
		return sshconfig.Host{}, fmt.Errorf("the SSH address %q is not declared, and the node has no IP address", o.Address)
	}
	h, err := o.Config.Lookup(ctx, o.IP.WithZone("").String(), o.User, o.Port)
	if h.ProxyCommand("") == "" {
		h.HostName = o.Address
	}
	return h, err
}
