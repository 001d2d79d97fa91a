package config

import (
	"net/netip"
	"time"
)

// The defaults of the cluster file: what it means where it says nothing. docs/spec.md lists them for users.

// load_balancer
const defaultRouterID = 51

// DefaultNetwork has ranges of the family of the nodes' addresses, 4 or 6.
func DefaultNetwork(family int) Network {
	n := Network{Proxy: "nftables", Backend: "vxlan", DNS: "cluster.local", NodePorts: "30000-32767"}
	n.Pods, n.Services = netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.96.0.0/16")
	if family == 6 {
		n.Pods, n.Services = netip.MustParsePrefix("fd00:10:244::/48"), netip.MustParsePrefix("fd00:10:96::/112")
	}
	return n
}

func defaultSSH() SSH { return SSH{User: "root", Port: 22, Timeout: 10 * time.Second} }

const usualKnownHosts = "~/.ssh/known_hosts"

func defaultPKI() PKI { return PKI{Algorithm: "ecdsa-p256", CALifetime: 10 * year, Lifetime: year} }

// etcd
const defaultQuotaGiB = 8

func defaultUpgrade() Upgrade {
	return Upgrade{MaxUnavailable: "1", DrainTimeout: 5 * time.Minute, GateTimeout: 3 * time.Minute}
}

// DefaultPodPidsLimit is how many processes and threads one pod may have. Without a limit, a pod that keeps starting processes takes the whole machine
// down. The other defaults of the kubelet block are the kubelet's own.
const DefaultPodPidsLimit = 4096

// defaultVolumes is outside of Slipway's own folder: volumes outlive the cluster.
const defaultVolumes = "/var/lib/volumes"

// backup
const (
	defaultRetain    = 14
	defaultDirectory = "/var/backups/slipway"
	defaultRegion    = "us-east-1" // what S3 servers take that have none
)
