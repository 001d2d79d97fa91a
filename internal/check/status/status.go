// Package status holds the reports about a running cluster as plain data: the results of "slipway status", "slipway
// doctor" and "slipway etcd". Their JSON form is what "-o json" prints.
package status

import (
	"time"

	"github.com/slipway/slipway/internal/check"
)

// Status is the report of "slipway status": the state of one cluster at one moment. A value that could not be read
// is zero, and Problems says why.
type Status struct {
	Cluster    string    `json:"cluster"`
	Kubernetes string    `json:"kubernetes"` // the declared version, such as "1.30.3"
	Endpoint   string    `json:"endpoint"`   // "10.0.0.100:6443"
	Time       time.Time `json:"time"`
	Health     Health    `json:"health"`
	Nodes      []Node    `json:"nodes"` // in the file's order, undeclared ones last
	// NodesUnknown says that the API could not be read, so nothing is known about whether nodes have joined or are Ready.
	NodesUnknown bool           `json:"nodesUnknown,omitempty"`
	ControlPlane []ControlPlane `json:"controlPlane"` // one per control-plane or load-balancer node
	Etcd         []Member       `json:"etcd"`
	Certificates []Certificate  `json:"certificates"`
	TestResults
	Backups   *Backups `json:"backups,omitempty"`   // nil if the cluster file has no backup block
	Operation string   `json:"operation,omitempty"` // describes the command that holds the cluster's lock; "" if none
	// EndOfLife says that the oldest version in the cluster gets no more fixes, and what to upgrade to. It does not affect Health.
	EndOfLife string          `json:"endOfLife,omitempty"`
	Problems  []check.Problem `json:"problems,omitempty"`
	Settling  []string        `json:"settling,omitempty"` // failures that are too new to be problems
}

// TestResults holds the results of the active tests of "slipway status", which send packets and requests.
type TestResults struct {
	Network  *Network         `json:"network,omitempty"`  // nil where no node has announced an MTU
	Function *FunctionalTests `json:"function,omitempty"` // nil where no API server answers
}

// Health sums up the state of a cluster in one word. It decides the exit code of status and doctor.
type Health string

// The values of [Health].
const (
	Healthy   Health = "healthy"   // nothing is known to fail
	Uncertain Health = "uncertain" // the cluster's own parts work, but a warning names something that may fail its users
	Degraded  Health = "degraded"  // it serves, with something broken or at risk
	Down      Health = "down"      // the API does not answer, or etcd has no quorum
	Absent    Health = "absent"    // there is no cluster on these machines
)

// Node is the state of one machine and of its Kubernetes Node.
type Node struct {
	Name       string   `json:"name"`
	Role       string   `json:"role"`
	Address    string   `json:"address"`
	Reachable  bool     `json:"reachable"` // SSH works; true of all other nodes when run on a node
	Joined     bool     `json:"joined"`    // the API has a Node of this name
	Ready      bool     `json:"ready"`
	Cordoned   bool     `json:"cordoned,omitempty"`
	Away       bool     `json:"away,omitempty"`       // out for maintenance
	Undeclared bool     `json:"undeclared,omitempty"` // in the cluster and not in the file
	Version    string   `json:"version,omitempty"`    // of the kubelet, 1.30.3
	Runtime    string   `json:"runtime,omitempty"`    // "containerd 2.4.2"
	OS         string   `json:"os,omitempty"`
	Kernel     string   `json:"kernel,omitempty"`
	Pods       int      `json:"pods"`                 // how many have not ended
	Conditions []string `json:"conditions,omitempty"` // abnormal ones, such as "DiskPressure"
}

// ControlPlane is the health of the control plane and load balancer components on one node. A component is nil if
// the node does not run it, or if it cannot be checked from here.
type ControlPlane struct {
	Node              string     `json:"node"`
	Etcd              *Component `json:"etcd,omitempty"`
	APIServer         *Component `json:"apiserver,omitempty"`
	ControllerManager *Component `json:"controllerManager,omitempty"`
	Scheduler         *Component `json:"scheduler,omitempty"`
	HAProxy           *Component `json:"haproxy,omitempty"`
	Keepalived        *Component `json:"keepalived,omitempty"`
}

// Component is the health of one static pod, such as the scheduler of one node.
type Component struct {
	Healthy bool   `json:"healthy"`
	Leader  bool   `json:"leader,omitempty"`  // it is the elected leader; keepalived holds the virtual IP
	Message string `json:"message,omitempty"` // why it is unhealthy
}

// Member is the short state of one etcd member, as "slipway status" shows it. [EtcdMember] is the detailed one.
type Member struct {
	Node    string `json:"node"`
	ID      string `json:"id"` // hexadecimal, as etcdctl prints it
	Leader  bool   `json:"leader,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	Healthy bool   `json:"healthy"`
	Version string `json:"version,omitempty"`
	DBBytes int64  `json:"dbBytes"` // size of the database file
	InUse   int64  `json:"inUse"`   // bytes of the file in use; defragmentation frees the rest
	Index   uint64 `json:"index"`   // raft index
	Lag     uint64 `json:"lag"`     // raft entries behind the most advanced member
}

// Certificate is the expiry time of one certificate. [Status] lists every CA, and for each node the certificate that
// expires first.
type Certificate struct {
	Name    string    `json:"name"`           // "ca", "apiserver"
	Node    string    `json:"node,omitempty"` // empty for CAs
	CA      bool      `json:"ca,omitempty"`
	Expires time.Time `json:"expires"`
}
