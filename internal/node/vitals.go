package node

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Vitals is a machine's report on its own health. Collecting it needs neither the API nor the operator's keys.
type Vitals struct {
	Time         time.Time         `json:"time"`
	Name         string            `json:"name"` // of its node
	Services     []ProgramStatus   `json:"services"`
	StaticPods   []ProgramStatus   `json:"staticPods"`
	Gauges       []Gauge           `json:"gauges"`
	Kernel       []string          `json:"kernel,omitempty"` // alarming messages of the last hour
	Certificates CertificateReport `json:"certificates"`
	Drift        []Change          `json:"drift,omitempty"` // differences from the last applied state
	Damaged      []Damage          `json:"damaged,omitempty"`
	PrivateRoot  bool              `json:"privateRoot,omitempty"` // the root mount is not shared
	GivenUp      bool              `json:"givenUp,omitempty"`     // its control plane has obeyed a stop notice
	Network      NetworkVitals     `json:"network"`
	Fsync        time.Duration     `json:"fsync,omitempty"`     // 99th percentile for the log of its etcd member
	Hung         []string          `json:"hung,omitempty"`      // checks that timed out
	Unchecked    []string          `json:"unchecked,omitempty"` // checks that failed, with the reason
}

// ProgramStatus is the health of one systemd service or static pod.
type ProgramStatus struct {
	Name      string   `json:"name"`
	Trouble   string   `json:"trouble,omitempty"` // continues a sentence that begins with Name; "" if it works
	Detail    string   `json:"detail,omitempty"`
	LastError string   `json:"said,omitempty"`     // the last error in its log
	Restarts  int      `json:"restarts,omitempty"` // 0 unless the last was a few minutes ago
	Stall     Stall    `json:"stall,omitempty"`    // why it does not answer, if that is known
	PID       int      `json:"pid,omitempty"`      // of a program that does not answer
	Copy      string   `json:"copy,omitempty"`     // with [TwoManifests]: the path of the other file, if one is named after the pod
	Settings  Settings `json:"settings,omitempty"`
}

// Settings holds values that are usually equal on all machines of a cluster, by a name that a user can read.
type Settings map[string]string

// SetList sets a value that is a list without order. The value of an empty list is "".
func (s Settings) SetList(name string, items []string) {
	s[name] = strings.Join(slices.Compact(slices.Sorted(slices.Values(items))), ", ")
}

// Stall is what keeps a process from working.
type Stall string

// The kinds of [Stall].
const (
	Suspended    Stall = "suspended"
	WaitsForDisk Stall = "disk"
	WaitsForCPU  Stall = "cpu"
)

// NotInstalled is the [ProgramStatus.Trouble] of a service that has no unit.
const NotInstalled = "is not installed"

// TwoManifests is the [ProgramStatus.Trouble] of a static pod that two files declare.
const TwoManifests = "has two manifests"

// Gauge is the usage of one resource that can run out, such as disk space or memory.
type Gauge struct {
	Kind     GaugeKind `json:"kind"`
	Path     string    `json:"path,omitempty"`
	Used     int64     `json:"used"`
	Total    int64     `json:"total"`
	ReadOnly bool      `json:"readOnly,omitempty"`
}

// GaugeKind names the resource that a [Gauge] measures. Its values appear in messages.
type GaugeKind string

// The kinds of [Gauge]. DiskSpace, Memory and EtcdQuota are measured in bytes, and the others are counts.
const (
	DiskSpace GaugeKind = "disk space"
	Inodes    GaugeKind = "inodes"
	Memory    GaugeKind = "memory"
	PIDs      GaugeKind = "process IDs"
	Conntrack GaugeKind = "connection tracking entries"
	EtcdQuota GaugeKind = "etcd quota"
)

// NetworkVitals is the health of a machine's network. Each string says why something fails, and is empty if it works.
type NetworkVitals struct {
	CNI          string         `json:"cni,omitempty"`
	API          string         `json:"api,omitempty"` // asked as the kubelet asks it
	Proxy        string         `json:"proxy,omitempty"`
	Resolver     ResolverStatus `json:"resolver"`
	NoForwarding bool           `json:"noForwarding,omitempty"`
	NoProxyRules bool           `json:"noProxyRules,omitempty"`
	Links        []Link         `json:"links"`
	Routes       []Route        `json:"routes"`
	Firewall     []string       `json:"firewall,omitempty"` // rules of others that drop packets
	PolicyRoutes []PolicyRoute  `json:"policyRoutes,omitempty"`
	APIProxy     string         `json:"apiProxy,omitempty"` // the host and port of a proxy between the kubelet and the API
	Settings     Settings       `json:"settings,omitempty"`
}

// PolicyRoute is a route in a table that a routing rule puts before the main table, as VPN clients do.
type PolicyRoute struct {
	From     netip.Prefix `json:"from,omitzero"` // the sources that the rule selects; zero for all
	To       netip.Prefix `json:"to"`
	Table    int          `json:"table"`
	Priority int          `json:"priority"` // of the rule
}

// ResolverStatus describes problems with the machine's nameservers. It is zero if there are none.
type ResolverStatus struct {
	Unfit  string `json:"unfit,omitempty"`  // why the cluster's DNS cannot start with them
	Silent string `json:"silent,omitempty"` // set if none of them answers
}

// Link is a network interface.
type Link struct {
	Name      string         `json:"name"`
	MTU       int            `json:"mtu"`
	Down      bool           `json:"down,omitempty"`
	Addresses []netip.Prefix `json:"addresses,omitempty"`
}

// Route is an entry of the main routing table.
type Route struct {
	To    netip.Prefix `json:"to"`
	Link  string       `json:"link,omitempty"`
	Drops bool         `json:"drops,omitempty"` // blackhole, unreachable or prohibit
}

// Captures reports whether r takes packets away from a route to the range to.
func (r Route) Captures(to netip.Prefix) bool {
	return r.To.Overlaps(to) && (r.To.Bits() > to.Bits() || r.To == to && r.Drops)
}

// Damage is a file that its program cannot use any more. A converge moves it aside, and has it made anew.
type Damage struct {
	Unit string `json:"unit,omitempty"` // the program's systemd unit; "" for Slipway itself
	Path string `json:"path"`
	Why  string `json:"why"`
}

// String names the file and the damage.
func (d Damage) String() string { return d.Path + " is damaged (" + d.Why + ")" }
