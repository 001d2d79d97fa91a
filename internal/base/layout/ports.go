package layout

import "strconv"

// TCP ports that other nodes connect to.
const (
	APIServerPort         = 6443 // also the default port of the cluster's endpoint
	EtcdClientPort        = 2379
	EtcdPeerPort          = 2380
	KubeletPort           = 10250
	MetalLBMemberlistPort = 7946  // the speakers find each other here, over TCP and UDP
	RelayPort             = 10270 // machines pass blobs to each other here during an apply
)

// VXLANPort is the UDP port of flannel's VXLAN backend.
const VXLANPort = 8472

// IsFlannelTunnel reports whether name is that of flannel's VXLAN device for IPv4 or for IPv6.
func IsFlannelTunnel(name string) bool { return name == "flannel.1" || name == "flannel-v6.1" }

// TCP ports of health checks and metrics. Slipway reaches them at the node's loopback address.
const (
	EtcdMetricsPort       = 2381 // plain HTTP
	HAProxyHealthPort     = 8405
	FlannelHealthPort     = 10246
	KubeletHealthPort     = 10248
	KubeProxyMetricsPort  = 10249
	KubeProxyHealthPort   = 10256
	ControllerManagerPort = 10257
	SchedulerPort         = 10259
	MetalLBHealthPort     = 17472
)

// AccessWebhookPort is the loopback port at which a control plane tells its API server why a certificate is denied.
const AccessWebhookPort = 10271

// NodeLocalPort is the default loopback port of the node-local load balancer. It differs from [APIServerPort],
// because the API server of a control plane may listen on loopback too.
const NodeLocalPort = 7443

// TCP ports at the addresses of pods.
const (
	CoreDNSMetricsPort = 9153
	MetricsServerPort  = 10250
)

// Loopback returns "127.0.0.1:PORT".
func Loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
