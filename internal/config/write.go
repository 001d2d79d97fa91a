package config

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/hashicorp/hcl/v2/hclwrite"
)

// Write renders c as HCL that Load reads back to an equal Cluster, without what only the operator's machine knows:
// how machines are reached, and where the state directory and the bundle lie. It is how a cluster's declaration is
// kept inside the cluster, and how one that was made by hand becomes a file. It holds no secret. A Cluster that
// is not complete is written as far as it goes; Load fills in the rest.
func Write(c *Cluster) []byte {
	f := hclwrite.NewEmptyFile()
	w := writer{f.Body()}
	cluster := w.block("cluster", c.Name)
	cluster.text("kubernetes", c.Kubernetes)
	cluster.text("endpoint", c.EndpointText())
	w.loadBalancer(c.LoadBalancer)
	w.network(c.Network)
	w.dns(c.Forwards)
	w.pki(c.PKI)
	w.etcd(c.Etcd)
	for _, name := range slices.Sorted(maps.Keys(c.Flags)) {
		if len(c.Flags[name]) > 0 {
			w.block("component", name).pairs("flags", c.Flags[name])
		}
	}
	for _, p := range c.OIDC {
		w.oidc(p)
	}
	w.podSecurity(c.PodSecurity)
	w.audit(c.Audit)
	w.upgrade(c.Upgrade)
	w.kubelet(c.Kubelet)
	w.volumes(c.Volumes)
	w.block("cloud").text("provider", string(cmp.Or(c.Cloud, OwnCloud)))
	for _, p := range c.AddressPools {
		w.addressPool(p)
	}
	if c.Metrics {
		w.block("metrics")
	}
	for _, r := range c.Registries {
		w.registry(r)
	}
	w.proxy(c.Proxy)
	for _, r := range c.Runtimes {
		w.runtime(r)
	}
	w.drill(c.Drill)
	w.backup(c.Backup)
	for _, n := range c.Nodes {
		w.node(n)
	}
	return hclwrite.Format(f.Bytes())
}

// EndpointText is the endpoint as ParseEndpoint reads it, "" where none is declared.
func (c *Cluster) EndpointText() string {
	switch {
	case c.EndpointName != "":
		return net.JoinHostPort(c.EndpointName, strconv.Itoa(int(c.Endpoint.Port())))
	case c.Endpoint.IsValid():
		return c.Endpoint.String()
	}
	return ""
}

// WriteSSH renders an ssh block, to go with what Write gives. Paths are relative to the file that it goes into.
func WriteSSH(user, privateKey, knownHosts string) []byte {
	f := hclwrite.NewEmptyFile()
	b := writer{f.Body()}.block("ssh")
	b.text("user", user)
	b.text("private_key", privateKey)
	b.text("known_hosts", knownHosts)
	return hclwrite.Format(f.Bytes())
}
