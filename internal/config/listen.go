package config

import (
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// ListensEverywhere reports whether a flag makes program listen on all addresses of its machine. For etcd that is about
// the metrics port only.
func (c *Cluster) ListensEverywhere(program string) bool {
	flag := kubeflags.ListenFlag(program)
	return kubeflags.ListensEverywhere(program, flag, c.Flags[program][flag])
}

// checkListeners refuses a program on all addresses whose port something else of the cluster needs.
func (d *draft) checkListeners() {
	for _, program := range componentNames() {
		at := d.Places.Flags[program][kubeflags.ListenFlag(program)]
		switch {
		case !d.ListensEverywhere(program):
		case program != layout.APIServer && d.Metrics:
			d.Errorf(at, "Port taken",
				"metrics {} serves the metrics of %s on the same port of the node's address. Remove this flag, or that block.", program)
		case program == layout.APIServer && d.LoadBalancer.Port == layout.APIServerPort:
			d.Errorf(at, "Port taken",
				"The nodes' own load balancer has port %d on loopback. Remove this flag, or give the load balancer another port.", layout.APIServerPort)
		}
	}
}
