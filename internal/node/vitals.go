package node

import (
	"net/netip"
	"time"
)

// Vitals is how a machine is doing, as it sees itself. To find out needs neither the API nor the operator's keys.
type Vitals struct {
	Time         time.Time            `json:"time"`
	Name         string               `json:"name"` // of its node
	Services     []Program            `json:"services"`
	StaticPods   []Program            `json:"staticPods"`
	Gauges       []Gauge              `json:"gauges"`
	Kernel       []string             `json:"kernel,omitempty"` // alarming messages of the last hour
	Certificates map[string]time.Time `json:"certificates"`     // when each ends, by path
	Drift        []Change             `json:"drift,omitempty"`  // from what was last applied
	Network      NetworkVitals        `json:"network"`
	Fsync        time.Duration        `json:"fsync,omitempty"`     // of its etcd member's log, 99 of 100
	Hung         []string             `json:"hung,omitempty"`      // checks that did not end
	Unchecked    []string             `json:"unchecked,omitempty"` // what could not be found out, and why
}

// Program is a systemd service or a static pod.
type Program struct {
	Name     string `json:"name"`
	Trouble  string `json:"trouble,omitempty"` // continues a sentence that begins with Name; "" if it works
	Detail   string `json:"detail,omitempty"`
	Said     string `json:"said,omitempty"`     // the last error in its log
	Restarts int    `json:"restarts,omitempty"` // 0 unless the last was a few minutes ago
}

// TwoManifests is the [Program.Trouble] of a static pod that two files declare.
const TwoManifests = "has two manifests"

// Gauge is how much is used of something that can run out.
type Gauge struct {
	Kind     GaugeKind `json:"kind"`
	Path     string    `json:"path,omitempty"`
	Used     int64     `json:"used"`
	Total    int64     `json:"total"`
	ReadOnly bool      `json:"readOnly,omitempty"`
}

// GaugeKind is what runs out, in words for people.
type GaugeKind string

const (
	DiskSpace GaugeKind = "disk space"
	Inodes    GaugeKind = "inodes"
	Memory    GaugeKind = "memory"
	PIDs      GaugeKind = "process IDs"
	Conntrack GaugeKind = "connection tracking entries"
	EtcdQuota GaugeKind = "etcd quota"
)

// NetworkVitals is a machine's network. Each string says why something does not work, and is empty if it does.
type NetworkVitals struct {
	CNI          string   `json:"cni,omitempty"`
	API          string   `json:"api,omitempty"` // asked as the kubelet asks it
	Proxy        string   `json:"proxy,omitempty"`
	Resolver     Resolver `json:"resolver"`
	NoForwarding bool     `json:"noForwarding,omitempty"`
	NoProxyRules bool     `json:"noProxyRules,omitempty"`
	Links        []Link   `json:"links"`
	Routes       []Route  `json:"routes"`
	Firewall     []string `json:"firewall,omitempty"` // rules of others that drop packets
}

// Resolver is what is wrong with the machine's nameservers.
type Resolver struct {
	Unfit  string `json:"unfit,omitempty"` // the cluster's DNS cannot start with them
	Silent string `json:"silent,omitempty"`
}

// Link is a network interface.
type Link struct {
	Name string `json:"name"`
	MTU  int    `json:"mtu"`
	Down bool   `json:"down,omitempty"`
}

// Route is an entry of the main routing table.
type Route struct {
	To    netip.Prefix `json:"to"`
	Link  string       `json:"link,omitempty"`
	Drops bool         `json:"drops,omitempty"` // blackhole, unreachable or prohibit
}
