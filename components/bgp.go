package components

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/internal/config"
)

// routers are those that MetalLB's speakers tell which addresses their nodes lead to, with their passwords. A node has one session with each, whatever the
// number of pools.
func (in *Input) routers() (out []runtime.Object) {
	for _, p := range config.Peers(in.pools()) {
		peer := object("metallb.io/v1beta2", "BGPPeer", MetalLBNamespace, p.Router.String())
		settings := map[string]any{
			"peerAddress": p.Router.String(), "peerASN": int64(p.RouterASN), "myASN": int64(p.ASN), "holdTime": p.HoldTime.String(),
		}
		if len(p.Nodes) > 0 {
			labels := map[string]any{}
			for key, value := range p.Nodes {
				labels[key] = value
			}
			settings["nodeSelectors"] = []any{map[string]any{"matchLabels": labels}}
		}
		if p.MD5 {
			settings["passwordSecret"] = map[string]any{"name": passwordOf(p)}
		}
		peer.Object["spec"] = settings
		out = append(out, peer)
		if password := in.Logins.Routers[p.Router]; password != "" { // or else the API has it
			out = append(out, &corev1.Secret{
				TypeMeta: typeMeta("v1", "Secret"), ObjectMeta: meta(MetalLBNamespace, passwordOf(p), nil),
				Type: corev1.SecretTypeBasicAuth, Data: map[string][]byte{corev1.BasicAuthPasswordKey: []byte(password)},
			})
		}
	}
	return out
}

// passwordOf is the name of the Secret with the router's password.
func passwordOf(p config.Peer) string { return "bgp-" + p.Router.String() }

// announcement is how clients find the addresses of a pool: its routers know the way, or a node answers ARP requests.
func announcement(p config.AddressPool) *unstructured.Unstructured {
	settings := map[string]any{"ipAddressPools": []any{p.Name}}
	if len(p.Peers) == 0 {
		asked := object("metallb.io/v1beta1", "L2Advertisement", MetalLBNamespace, p.Name)
		asked.Object["spec"] = settings
		return asked
	}
	var routers []any // without any here, those of all pools would learn it
	for _, peer := range p.Peers {
		routers = append(routers, peer.Router.String())
	}
	settings["peers"] = routers
	announced := object("metallb.io/v1beta1", "BGPAdvertisement", MetalLBNamespace, p.Name)
	announced.Object["spec"] = settings
	return announced
}

// retiredPools is what MetalLB knows of pools and routers that left the file.
func (in *Input) retiredPools() []*unstructured.Unstructured {
	var pools, asked, announced, routers, passwords []any
	for _, p := range in.pools() {
		pools = append(pools, p.Name)
		if len(p.Peers) > 0 {
			announced = append(announced, p.Name)
		} else {
			asked = append(asked, p.Name)
		}
	}
	for _, p := range config.Peers(in.pools()) {
		routers = append(routers, p.Router.String())
		if p.MD5 {
			passwords = append(passwords, passwordOf(p))
		}
	}
	others := func(version, kind string, names []any) *unstructured.Unstructured {
		return allBut(object(version, kind, MetalLBNamespace, ""), names)
	}
	return []*unstructured.Unstructured{
		others("metallb.io/v1beta1", "IPAddressPool", pools), others("metallb.io/v1beta1", "L2Advertisement", asked),
		others("metallb.io/v1beta1", "BGPAdvertisement", announced), others("metallb.io/v1beta2", "BGPPeer", routers), others("v1", "Secret", passwords),
	}
}
