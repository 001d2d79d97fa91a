package node

import "net/netip"

// FirewallTool is a packet filter that Slipway writes rules for.
type FirewallTool string

// The values of [FirewallTool]. In ufw and firewalld Slipway opens ports. In its own table it closes them.
const (
	UFW           FirewallTool = "ufw"
	Firewalld     FirewallTool = "firewalld"
	RestrictTable FirewallTool = "slipway-restrict" // the name of a table of nftables
)

// RestrictTableID is the resource of [RestrictTable].
var RestrictTableID = KindFirewall.ID(string(RestrictTable))

// Firewall is a resource for the cluster's rules in one packet filter.
type Firewall struct {
	Tool    FirewallTool  `json:"tool"`
	Address netip.Addr    `json:"address"` // of this machine
	Groups  AddressGroups `json:"groups"`  // of the declared machines; those that the API knows are added on the machine
	Flows   []Flow        `json:"flows"`   // of the whole cluster; the machine picks those that concern it

	// SecondaryAddress is that of the other IP family in a dual-stack cluster.
	SecondaryAddress netip.Addr `json:"secondaryAddress,omitzero"`

	// DirectRoutes means that the routes to the pods of other nodes may lead to those nodes, and through no tunnel.
	DirectRoutes bool `json:"directRoutes,omitempty"`

	// PodLinks are the only interfaces on which packets from and to pods arrive. There are none if any may have them.
	PodLinks []string `json:"podLinks,omitempty"`

	// Waits means that [RestrictTable] closes nothing yet, because other machines may lack the rules that make them
	// send from their declared addresses. It does not open a machine that is closed.
	Waits bool `json:"waits,omitempty"`

	// Provisional means that no apply keeps Groups up to date. A group that is read from the API then replaces the
	// one in Groups.
	Provisional bool `json:"provisional,omitempty"`

	// Joined are the addresses of the Nodes. They are admitted until the machine has read the API itself, and are
	// never a difference.
	Joined []netip.Addr `json:"joined,omitempty"`

	// Unmanaged hands Slipway's rules over to the machine's owner: they stay as they are, also when the resource is
	// removed. Only Tool is set beside it.
	Unmanaged bool `json:"unmanaged,omitempty"`
}

// AddressFor returns the machine's address in the IP family of peer, or the zero value if it has none.
func (f Firewall) AddressFor(peer netip.Addr) netip.Addr {
	if peer.Is4() == f.Address.Is4() {
		return f.Address
	}
	return f.SecondaryAddress
}

// Group names a set of addresses that is one end of a [Flow].
type Group string

// The values of [Group].
const (
	Anyone        Group = "anyone"   // every address; it has no entry in AddressGroups
	Machines      Group = "machines" // all machines of the cluster
	Nodes         Group = "nodes"    // control planes and workers
	ControlPlanes Group = "control planes"
	GivenUp       Group = "given up"       // former control planes that may return
	Balancers     Group = "load balancers" // the machines that can hold the endpoint's address
	Endpoint      Group = "endpoint"
	Pods          Group = "pods"
	PrivatePods   Group = "private pods" // the ranges of Pods that only nodes and pods may reach
	Services      Group = "services"
)

// AddressGroups holds the addresses of each [Group].
type AddressGroups map[Group][]netip.Prefix

// Add adds a single address to each of groups.
func (g AddressGroups) Add(address netip.Addr, groups ...Group) {
	for _, group := range groups {
		g[group] = append(g[group], netip.PrefixFrom(address, address.BitLen()))
	}
}

// Flow is one kind of connection that the cluster needs. Replies belong to it.
type Flow struct {
	Name     string   `json:"name"`
	Protocol string   `json:"protocol,omitempty"` // "tcp", "udp" or "vrrp"; "" for all
	Ports    [][2]int `json:"ports,omitempty"`    // the first and the last port of each range
	From     []Group  `json:"from"`
	To       Group    `json:"to"`

	Routed     bool `json:"routed,omitempty"`     // nodes forward it, and are neither of its ends
	Optional   bool `json:"optional,omitempty"`   // the cluster works without it
	Restricted bool `json:"restricted,omitempty"` // [RestrictTable] drops it from all other addresses
	AnyAddress bool `json:"anyAddress,omitempty"` // the server always listens on all addresses of its machine
}

// FirewallRequest asks a machine which of its packet filters stand in the way of the cluster.
type FirewallRequest struct {
	Rules     Firewall `json:"rules"`               // Tool is not set
	Unmanaged bool     `json:"unmanaged,omitempty"` // Slipway will not change ufw and firewalld
	PodBridge string   `json:"podBridge,omitempty"` // the interface behind which pods are; "" if unknown
}

// FirewallFacts is the response to a [FirewallRequest].
type FirewallFacts struct {
	Tools  []FirewallTool  `json:"tools,omitempty"`  // ufw and firewalld, if they are enabled or have the cluster's rules
	Blocks []FirewallBlock `json:"blocks,omitempty"` // without those that Slipway is going to open

	// Commands would add the missing rules to Tools. They are listed only for [FirewallRequest.Unmanaged].
	Commands []string `json:"commands,omitempty"`

	// Unsaved lists the ports and services that firewalld allows until its next reload, if Slipway has to reload it.
	Unsaved []string `json:"unsaved,omitempty"`

	// Source is the address from which the machine reaches the others, if that is not [Firewall.Address].
	Source netip.Addr `json:"source,omitzero"`
}

// FirewallBlock is a rule or a policy that certainly drops packets of the cluster.
type FirewallBlock struct {
	Chain  string       `json:"chain"`          // family, table and base chain, such as "ip filter FORWARD"
	Rule   string       `json:"rule,omitempty"` // "" for the chain's policy
	Tool   FirewallTool `json:"tool,omitempty"` // the tool that owns the chain, if any
	Routed bool         `json:"routed,omitempty"`
	Flows  []string     `json:"flows"`  // names
	Remedy []string     `json:"remedy"` // commands that let the flows pass
}
