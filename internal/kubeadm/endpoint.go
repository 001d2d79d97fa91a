package kubeadm

import (
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// endpoint converts the control-plane endpoint, and chooses the kind of load balancer. An existing load balancer stays.
func (r *reading) endpoint() {
	r.cluster.LoadBalancer.Kind = config.Direct
	cps := 0
	for _, l := range r.live {
		if l.ControlPlane {
			cps++
		}
	}
	text := r.config.ControlPlaneEndpoint
	if text == "" {
		if cps > 1 {
			r.nodeLocal("it has no controlPlaneEndpoint")
		}
		return
	}
	at, name, err := config.ParseEndpoint(text)
	if err != nil {
		r.refuse("correct the ConfigMap kube-system/kubeadm-config", "its controlPlaneEndpoint: %v", err)
		return
	}
	holder := r.controlPlane(at.Addr())
	switch {
	case holder != nil && cps == 1 && at.Port() == layout.APIServerPort:
		return // the API server itself
	case holder != nil && cps > 1:
		r.nodeLocal("its controlPlaneEndpoint " + text + " is " + holder.Name + " itself, without which nothing reached the API")
		return
	}
	r.cluster.Endpoint, r.cluster.EndpointName = at, name
	r.cluster.LoadBalancer.Kind = config.External
	r.tell("%s stays as it is: whatever holds it is yours to look after. When all is taken over, the endpoint can be given to Slipway: free the address, and write load_balancer \"vip\" {}", text)
}

// nodeLocal gives each node a balancer of its own, since there is none that could be kept.
func (r *reading) nodeLocal(why string) {
	r.cluster.LoadBalancer = config.LoadBalancing{Kind: config.NodeLocal, Port: layout.NodeLocalPort}
	r.tell("%s: each node gets a balancer of its own (load_balancer \"node_local\")", why)
}
