package node

import (
	"net/netip"
	"slices"
	"strings"
)

// The files by which a machine resolves names.
const (
	HostsFile  = "/etc/hosts"
	ResolvConf = "/etc/resolv.conf"
)

// ReachRequest asks what a machine depends on in the network.
type ReachRequest struct {
	// Endpoint is NAME:PORT, if the cluster's programs reach the API by a name.
	Endpoint string `json:"endpoint,omitempty"`
	// Servers are those that the cluster file names. They have no Address yet.
	Servers []Server `json:"servers,omitempty"`
	// Ranges are those of pods and Services. The gateway of a route into them belongs to the pod network.
	Ranges []netip.Prefix `json:"ranges,omitempty"`
	// Files has the content that an apply gives to [HostsFile] and [ResolvConf], if the cluster file declares them.
	Files map[string][]byte `json:"files,omitempty"`
}

// Reach is the answer to a [ReachRequest].
type Reach struct {
	// Servers has an entry for each address of the declared servers, and of those in the machine's own settings.
	Servers  []Server `json:"servers,omitempty"`
	Endpoint *Lookup  `json:"endpoint,omitempty"` // nil unless it was asked for
}

// Server is another computer that a machine must reach.
type Server struct {
	Kind    ServerKind `json:"kind"`
	Host    string     `json:"host"` // a name or an address, without a port
	Address netip.Addr `json:"address,omitzero"`
	Source  string     `json:"source,omitempty"` // where the machine has it from, such as a path; "" for the cluster file
}

// ServerKind says what a [Server] does. Its values appear in messages.
type ServerKind string

// The kinds of [Server].
const (
	Nameserver   ServerKind = "nameserver"
	Gateway      ServerKind = "gateway"
	SSHClient    ServerKind = "SSH client or jump host"
	TimeServer   ServerKind = "time server"
	FileServer   ServerKind = "file server"
	HTTPProxy    ServerKind = "proxy"
	Registry     ServerKind = "registry"
	ObjectStore  ServerKind = "object store"
	OIDCProvider ServerKind = "OIDC provider"
	BMC          ServerKind = "BMC"
	APIEndpoint  ServerKind = "endpoint"
)

// MayBeService reports whether a Service of the cluster could be a server of this kind.
func (k ServerKind) MayBeService() bool {
	return !slices.Contains([]ServerKind{Gateway, SSHClient, BMC, APIEndpoint}, k)
}

// Lookup is the endpoint's name as the cluster's programs on a machine resolve it.
type Lookup struct {
	Source    string       `json:"source"` // [HostsFile], or the resolv.conf whose nameservers were asked
	Addresses []netip.Addr `json:"addresses,omitempty"`
	Error     string       `json:"error,omitempty"`    // why there are no addresses
	Unrouted  []netip.Addr `json:"unrouted,omitempty"` // those of Addresses to which the machine has no route
	Accepts   bool         `json:"accepts,omitempty"`  // one of Addresses accepts connections at the endpoint's port
	// CloudInit is set if cloud-init writes [HostsFile] anew at each boot.
	CloudInit bool `json:"cloudInit,omitempty"`
	// Changed is set if the machine's kube-proxy uses another endpoint so far.
	Changed bool `json:"changed,omitempty"`
	// StalePods is set if kube-proxy or slipway-network has an earlier copy of [HostsFile], with other addresses for the name.
	StalePods bool `json:"stalePods,omitempty"`
}

// LookUpHost returns the addresses of name in hosts, which has the format of hosts(5).
func LookUpHost(hosts []byte, name string) (addresses []netip.Addr) {
	isName := func(word string) bool { return strings.EqualFold(strings.TrimSuffix(word, "."), name) }
	for line := range strings.Lines(string(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) < 2 || !slices.ContainsFunc(words[1:], isName) {
			continue
		}
		if a, err := netip.ParseAddr(words[0]); err == nil {
			addresses = append(addresses, a.Unmap().WithZone(""))
		}
	}
	return addresses
}
