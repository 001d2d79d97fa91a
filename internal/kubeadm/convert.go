package kubeadm

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// Finding is a setting of the kubeadm cluster that a takeover changes or cannot support.
type Finding struct {
	What    string
	Remedy  string // what the user must do; "" for nothing
	Refused bool   // the setting prevents the takeover
}

// reading is a conversion in progress: the observed cluster, the result so far, and the findings.
type reading struct {
	*Observed
	cluster  config.Cluster
	findings []Finding
	asked    bool // cluster.OIDC has been set from one API server
}

func (r *reading) refuse(remedy, what string, args ...any) {
	r.add(Finding{What: fmt.Sprintf(what, args...), Remedy: remedy, Refused: true})
}

func (r *reading) tell(what string, args ...any) {
	r.add(Finding{What: fmt.Sprintf(what, args...)})
}

// add records f, unless an equal finding exists.
func (r *reading) add(f Finding) {
	if !slices.Contains(r.findings, f) {
		r.findings = append(r.findings, f)
	}
}

// Convert converts the kubeadm cluster to a Slipway cluster, without defaults. It also returns a finding for each setting
// that changes or is unsupported, with the refusals first. It does no I/O.
func (f *Observed) Convert() (*config.Cluster, []Finding) {
	r := &reading{Observed: f}
	r.cluster.Name = cmp.Or(f.config.ClusterName, "kubernetes")
	r.version()
	r.readNodes()
	r.endpoint()
	r.ranges()
	r.certificates()
	r.flags()
	r.readKubelet()
	r.readProxy()
	r.podNetwork()
	r.addons()
	slices.SortStableFunc(r.findings, func(a, b Finding) int {
		switch {
		case a.Refused == b.Refused:
			return 0
		case a.Refused:
			return -1
		}
		return 1
	})
	return &r.cluster, r.findings
}

// version sets the cluster's version to the highest patch release that any of its parts runs, so that a takeover lowers
// none.
func (r *reading) version() {
	r.cluster.Kubernetes = strings.TrimPrefix(r.config.KubernetesVersion, "v")
	for _, n := range r.nodes {
		r.runs("the kubelet of "+n.Name, n.Status.NodeInfo.KubeletVersion)
	}
	for _, pod := range r.system {
		for _, c := range pod.Spec.Containers {
			name, _, _ := strings.Cut(c.Image, "@")
			tag := strings.ReplaceAll(name[strings.LastIndexByte(name, ':')+1:], "_", "+") // a tag cannot hold a plus sign
			if kubeversion.MinorOf(tag) != "" && slices.Contains([]string{layout.APIServer, layout.ControllerManager, layout.Scheduler, proxyName}, c.Name) {
				r.runs("pod "+pod.Name, tag)
			}
		}
	}
	known := kubeversion.Known()
	if known.Accepts(r.cluster.Kubernetes) {
		return
	}
	remedy := "bring it to one of these with kubeadm upgrade first, and the kubelets with it"
	if kubeversion.Older(known.Default(), r.cluster.Kubernetes) {
		remedy = "use a newer Slipway"
	}
	r.refuse(remedy, "it runs Kubernetes %s, and Slipway takes over any patch release of %s", r.cluster.Kubernetes, known)
}

// runs raises the cluster's version to that of one of its parts. It refuses a part of another minor version.
func (r *reading) runs(part, version string) {
	switch {
	case !kubeversion.SameMinor(version, r.cluster.Kubernetes):
		r.refuse("finish the upgrade with kubeadm first", "%s is of version %s, and the cluster of %s", part, strings.TrimPrefix(version, "v"), r.cluster.Kubernetes)
	case kubeversion.Older(r.cluster.Kubernetes, version):
		r.cluster.Kubernetes = kubeversion.Plain(version)
	}
}

func (r *reading) readNodes() {
	for i := range r.nodes {
		n, info := &r.nodes[i], r.nodes[i].Status.NodeInfo
		if info.OperatingSystem != "linux" || info.Architecture != "amd64" {
			r.refuse("drain the node and take it out of the cluster", "%s is a machine of %s on %s, and Slipway's bundles are for linux on amd64", n.Name, info.OperatingSystem, info.Architecture)
		}
		if !strings.HasPrefix(info.ContainerRuntimeVersion, "containerd://") {
			r.refuse("move the node to containerd first", "%s runs its containers with %s, and Slipway with containerd", n.Name, info.ContainerRuntimeVersion)
		}
		// Kubelets with --cloud-provider=external and --node-ip set the annotation.
		if n.Annotations["alpha.kubernetes.io/provided-node-ip"] != "" || n.Spec.ProviderID != "" && r.runsCloudController() {
			r.cluster.Cloud = config.ExternalCloud
		}
		if len(n.Spec.PodCIDRs) > 1 {
			r.refuse("Slipway's clusters are of one family so far", "%s has two ranges of pods", n.Name)
		}
	}
	for _, l := range r.live {
		n := config.Node{Name: l.Name, Role: config.Worker, Labels: l.Labels}
		if l.ControlPlane {
			n.Role, n.Taints = config.ControlPlane, []config.Taint{}
		}
		for _, t := range l.Taints {
			n.Taints = append(n.Taints, config.Taint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)})
		}
		var err error
		if n.Address, err = netip.ParseAddr(l.Address); err != nil {
			r.refuse("start its kubelet", "%s tells no InternalIP", l.Name)
			continue
		}
		if n.Address.Is6() {
			r.refuse("Slipway's pod network is IPv4 only so far", "%s has the IPv6 address %s", l.Name, n.Address)
		}
		r.cluster.Nodes = append(r.cluster.Nodes, n)
	}
}

// runsCloudController goes by the usual name. The take-over itself looks at each kubelet's flags.
func (r *reading) runsCloudController() bool {
	for _, p := range r.system {
		if strings.Contains(p.Name, "cloud-controller-manager") {
			return true
		}
	}
	return false
}

// controlPlane is the control plane at that address, nil where there is none.
func (r *reading) controlPlane(a netip.Addr) *kube.ExportedNode {
	i := slices.IndexFunc(r.live, func(l kube.ExportedNode) bool { return l.ControlPlane && l.Address == a.String() })
	if i < 0 {
		return nil
	}
	return &r.live[i]
}

func (r *reading) ranges() {
	n := r.config.Networking
	r.cluster.Network.DNS = cmp.Or(n.DNSDomain, "cluster.local")
	if n.PodSubnet != "" { // many networks have ranges of their own
		r.cluster.Network.Pods = r.oneRange("podSubnet", n.PodSubnet)
	}
	r.cluster.Network.Services = r.oneRange("serviceSubnet", n.ServiceSubnet)
}

func (r *reading) oneRange(name, text string) netip.Prefix {
	p, err := netip.ParsePrefix(text)
	switch {
	case text == "":
		r.refuse("make a cluster with Slipway and move the workloads: the ranges of a cluster cannot be changed", "it has no %s", name)
	case strings.Contains(text, ","):
		r.refuse("Slipway's clusters are of one family so far", "its %s is %s, of two families", name, text)
	case err != nil:
		r.refuse("see the ConfigMap kube-system/kubeadm-config", "its %s is %q, which is no range", name, text)
	case p.Addr().Is6():
		r.refuse("Slipway's pod network is IPv4 only so far", "its %s is %s", name, text)
	default:
		return p.Masked()
	}
	return netip.Prefix{}
}

func (r *reading) certificates() {
	for _, san := range r.config.APIServer.CertSANs {
		if host, _, _ := strings.Cut(r.config.ControlPlaneEndpoint, ":"); san != host {
			r.cluster.PKI.ExtraSANs = append(r.cluster.PKI.ExtraSANs, san)
		}
	}
	switch a := strings.ToLower(r.config.EncryptionAlgorithm); a {
	case "", "rsa-2048": // kubeadm's default; Slipway's is another
	case "rsa-3072", "rsa-4096", "ecdsa-p256":
		r.cluster.PKI.Algorithm = a
	default:
		r.tell("new certificates have ECDSA P-256 keys: Slipway makes none of the cluster's algorithm %s", r.config.EncryptionAlgorithm)
	}
	if d := r.config.CertificatesDir; d != "" && strings.TrimSuffix(d, "/") != layout.PKI {
		r.refuse("move it to "+layout.PKI+", which kubeadm's manifests name, too", "its certificates lie in %s", d)
	}
}
