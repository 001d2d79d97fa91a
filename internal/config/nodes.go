package config

import (
	"fmt"
	"net/netip"
	"sort"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Role is the role of a node in the cluster.
type Role string

// The values of role in a node block.
const (
	ControlPlane Role = "control-plane" // runs etcd, the API server, the scheduler and the controller manager
	Worker       Role = "worker"        // runs workloads
	LoadBalancer Role = "load-balancer" // runs HAProxy and keepalived, and does not join Kubernetes
)

// Node is one machine of the cluster, as a node block declares it.
type Node struct {
	Name          string
	Role          Role
	Address       netip.Addr // the address that all of the cluster's own traffic uses
	SSHAddress    string     // where SSH answers, when not Address
	SSH           SSH        // the cluster's SSH settings with the node's overrides
	Labels        map[string]string
	Taints        []Taint   // nil for the role's default taints; empty for none
	Volumes       string    // directory for volumes; "" for the cluster's
	DataDirectory string    // see [Cluster.DataDir]; "" for the cluster's
	BMC           *BMC      // nil: none
	Range         hcl.Range // where it was declared

	// SecondaryAddress is that of the other IP family in a dual-stack cluster. Only pods and Services use it.
	SecondaryAddress netip.Addr `json:",omitzero"`
}

// place holds the source positions of one node.
type place struct{ head, name, address hcl.Range }

// instance is one node that a node block declares: the block itself, or one turn of its for_each.
type instance struct {
	name string
	each map[string]cty.Value // nil without for_each
}

// readNodes reads every node block, in the file's order and for_each in the order of its keys.
func (d *draft) readNodes() {
	for _, b := range d.file.All("node") {
		for _, in := range d.instances(b) {
			d.readNode(b, in)
		}
	}
}

// instances names what a block declares: its label, or "label-key" for each key of for_each.
func (d *draft) instances(b *hclfile.Block) []instance {
	s := d.Section(b, nil)
	if !s.Has("for_each") {
		return []instance{{name: b.Label}}
	}
	v, ok := s.Value("for_each")
	if !ok {
		if s.IsNull("for_each") {
			d.Errorf(s.At("for_each"), "Nothing to repeat over", "for_each is null. Use an empty map, {}, for no node at all.")
		}
		d.partial = true
		return nil
	}
	t := v.Type()
	if !t.IsMapType() && !t.IsObjectType() && (!t.IsSetType() || t.ElementType() != cty.String) {
		d.Errorf(s.At("for_each"), "for_each over the wrong thing",
			"for_each takes a map, or a set of texts, and this is %s. A list becomes a set with toset(…), a number n the map { for i in range(n) : i => … }.", hclfile.DescribeType(t))
		d.partial = true
		return nil
	}
	var out []instance
	for it := v.ElementIterator(); it.Next(); {
		key, value := it.Element()
		if key.IsNull() || value.IsNull() && t.IsSetType() {
			d.Errorf(s.At("for_each"), "Null in for_each", "A node cannot be named after null. Remove it.")
			d.partial = true
			continue
		}
		out = append(out, instance{b.Label + "-" + key.AsString(), map[string]cty.Value{"key": key, "value": value}})
	}
	return out
}

func (d *draft) readNode(b *hclfile.Block, in instance) {
	s := d.Section(b, in.each)
	n := Node{Name: in.name, Range: b.DefRange}
	at := place{head: b.DefRange, name: b.LabelRange, address: s.At("address")}
	if s.Has("name") {
		at.name = s.At("name")
		name, ok := s.Text("name")
		if !ok {
			d.partial = true
			return
		}
		n.Name = name
	}
	if !validNodeName(n.Name) && !b.Unlabelled() {
		d.Errorf(at.name, "Bad node name", "%q is not a name for a node: expected lower-case letters, digits, - and ., at most 63 in all, beginning and ending with a letter or digit, such as cp-1.%s", n.Name, namedBy(in))
		n.Name = ""
	}
	n.Role = readRole(s)
	d.partial = d.partial || n.Role == ""
	n.Address, n.SecondaryAddress, _ = readPerFamily(s, "address", func(it hclfile.Item) netip.Addr { return nodeAddress(s, it) })
	if host, ok := s.Text("ssh_address"); ok {
		if !validHost(host) {
			d.Errorf(s.At("ssh_address"), "Bad SSH address", "%q is neither an IP address nor a DNS name. The port is set by ssh { port = … }.", host)
		}
		n.SSHAddress = host
	}
	n.SSH = d.readSSH(s.Sub("ssh"), d.SSH)
	n.SSH.Alias = d.sshAlias(n)
	n.Labels = nodeLabels(s, n.Role)
	readCloudLabels(s, &n)
	n.Taints = taints(s, n.Role)
	n.BMC = d.readBMC(s.Sub("bmc"), n.Role)
	if n.Volumes = volumesDirectory(s, "volumes"); n.Volumes != "" && n.Role == LoadBalancer {
		d.Errorf(s.NameAt("volumes"), "No volumes there", "A load-balancer node runs no pods, so it has no volumes. Remove the attribute.")
	}
	n.DataDirectory = d.readDataDirectory(s)
	d.Nodes, d.nodes = append(d.Nodes, n), append(d.nodes, at)
}

func namedBy(in instance) string {
	if in.each == nil {
		return ""
	}
	return " It was made of the block's label and for_each's key; set name = … in the block for another."
}

// validNodeName: Kubernetes takes a DNS subdomain, and puts it into a label, which is at most 63 long.
func validNodeName(name string) bool {
	return len(name) <= 63 && len(validation.IsDNS1123Subdomain(name)) == 0
}

// readRole reads a node's role, and returns "" for an invalid one. It suggests the right word for the terms of other
// tools.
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

// nodeAddress returns the zero Addr after an error.
func nodeAddress(s hclfile.Section, it hclfile.Item) netip.Addr {
	a, err := netip.ParseAddr(it.Value)
	if err != nil {
		s.Errorf(it.At, "Bad address", "%q is not an IP address, such as 10.0.0.11. %s", it.Value, addressRemedy(it.Value))
		return netip.Addr{}
	}
	if wrong := unusable(a); wrong != "" {
		s.Errorf(it.At, "Bad address", "%s Use the address that the other nodes reach the machine at.", wrong)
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

func (w writer) node(n Node) {
	b := w.block("node", n.Name)
	b.text("role", string(n.Role))
	b.perFamily("address", CommaList(n.Addresses()))
	b.text("ssh_address", n.SSHAddress)
	b.pairs("labels", n.Labels)
	b.text("volumes", n.Volumes)
	b.text("data_directory", n.DataDirectory)
	if n.Taints != nil {
		taints := make([]string, 0, len(n.Taints))
		for _, t := range n.Taints {
			taints = append(taints, t.String())
		}
		sort.Strings(taints)
		b.texts("taints", taints)
	}
}
