package kubeadm

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// program is a program of the control plane on one node.
type program struct {
	name    string
	node    config.Node
	pod     corev1.Pod
	flags   map[string]string // repeated flags are joined by commas
	login   loginFlags
	machine *effective.Machine // nil if the node was not read
}

// compareControlPlanes compares the static pods of the control planes with those that kubeadm writes by itself. They
// hold all that kubeadm's configuration, its patches or an editor has changed.
func (r *reading) compareControlPlanes() {
	byName := map[string][]program{}
	for _, n := range r.cluster.Nodes {
		if r.TakenOver[n.Name] {
			continue
		}
		r.checkManifestCopies(n.Name)
		for _, pod := range r.staticPods(n.Name) {
			name := pod.Labels["component"]
			if n.Role == config.ControlPlane && pod.Labels["tier"] == "control-plane" && kubeadmFlags(r, name, n) != nil {
				byName[name] = append(byName[name], newProgram(name, n, pod, r.Machines[n.Name]))
			} else {
				r.tellOf(n.Name, "the static pod %s stays on the machine, and is yours to look after",
					strings.TrimSuffix(pod.Name, "-"+n.Name))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		for _, p := range byName[name] {
			r.compareFlags(p, byName[name])
			r.comparePod(p.node.Name, name, "Slipway's pod takes the place of this one",
				p.withoutFlagVolumes(r.cluster.Flags[name]))
			if name == layout.APIServer {
				r.login(p)
				r.podSecurity(p)
				r.externalIPs(p)
			}
		}
	}
	r.checkKubeVIP()
}

// externalIPs keeps the externalIPs of Services allowed, unless the API server p denies them.
func (r *reading) externalIPs(p program) {
	if hasItems(p.flags["enable-admission-plugins"], components.DenyExternalIPsPlugin) {
		return
	}
	r.cluster.Network.ExternalIPs = true
	if !r.file().Network.ExternalIPs {
		r.lose("", "network.external_ips", "keep that with network { external_ips = true }",
			"Services can get externalIPs, and would be refused")
	}
}

// checkManifestCopies refuses a manifest of the control plane under another name than kubeadm's, such as a backup. The
// kubelet reads it, too, and could run it in place of Slipway's.
func (r *reading) checkManifestCopies(node string) {
	m := r.Machines[node]
	if m == nil {
		return
	}
	for _, file := range slices.Sorted(maps.Keys(m.StaticPods)) {
		name := m.StaticPods[file].Name
		if kubeadmFlags(r, name, config.Node{}) != nil && path.Base(file) != name+".yaml" {
			r.add(node, Finding{What: fmt.Sprintf("%s would compete with Slipway's pod %s", file, name), Refused: true,
				Remedy: "keep only " + name + ".yaml in that directory"})
		}
	}
}

// staticPods returns the static pods of the named node: from its manifests if it was read, and otherwise from the API.
func (f *Observed) staticPods(node string) (pods []corev1.Pod) {
	if m := f.Machines[node]; m != nil {
		for _, file := range slices.Sorted(maps.Keys(m.StaticPods)) {
			pods = append(pods, m.StaticPods[file])
		}
		return pods
	}
	for _, pod := range f.system {
		_, mirror := pod.Annotations[corev1.MirrorPodAnnotationKey]
		if pod.Spec.NodeName == node && (mirror || pod.Labels["tier"] == "control-plane") && len(pod.Spec.Containers) > 0 {
			pods = append(pods, pod)
		}
	}
	return pods
}

func newProgram(name string, n config.Node, pod corev1.Pod, m *effective.Machine) program {
	p := program{name: name, node: n, pod: pod, machine: m, flags: map[string]string{}, login: loginFlags{}}
	c := pod.Spec.Containers[max(0, slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == name }))]
	for _, f := range effective.ParseFlags(slices.Concat(c.Command, c.Args)) {
		if option, ok := strings.CutPrefix(f.Name, "oidc-"); ok && name == layout.APIServer {
			p.login[option] = append(p.login[option], f.Value)
			continue
		}
		if earlier, ok := p.flags[f.Name]; ok && earlier != f.Value && repeatable.MatchString(f.Name) {
			f.Value = earlier + "," + f.Value
		}
		p.flags[f.Name] = f.Value
	}
	if name == layout.APIServer { // the defaults that Slipway changes, and that clients would notice
		for flag, value := range map[string]string{"bind-address": "0.0.0.0", "service-account-extend-token-expiration": "true"} {
			p.flags[flag] = cmp.Or(p.flags[flag], value)
		}
	}
	return p
}

// repeatable matches the flags that add to their earlier values. Of any other flag, the last value counts.
var repeatable = regexp.MustCompile(`^(feature-gates|runtime-config|controllers|api-audiences|.*-plugins|.*-suites|` +
	`service-account-(issuer|key-file)|tls-sni-cert-key|authorization-mode|etcd-servers.*|requestheader-.*s)$`)

// withoutFlagVolumes returns the pod without the volumes that hold what its flags name. Those are kept or lost with
// their flags. declared are the flags that a cluster file can keep: they get no volume, except for the audit log.
func (p program) withoutFlagVolumes(declared map[string]string) corev1.PodTemplateSpec {
	pod := *p.pod.Spec.DeepCopy()
	c := &pod.Containers[0]
	values := slices.Clone(p.login["ca-file"])
	for flag, value := range p.flags {
		if declared[flag] == "" || flag == "audit-log-path" && effective.HostPath(p.pod, value) == value {
			values = append(values, value)
		}
	}
	c.VolumeMounts = slices.DeleteFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
		dir := path.Clean(m.MountPath)
		used := dir != layout.Etcd && dir != layout.PKI && dir != layout.EtcdPKI &&
			slices.ContainsFunc(values, func(v string) bool { return strings.HasPrefix(v+"/", dir+"/") })
		if used {
			pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
		}
		return used
	})
	for _, v := range pod.Volumes {
		if v.HostPath != nil {
			v.HostPath.Path = canonicalPath(v.HostPath.Path)
		}
	}
	return corev1.PodTemplateSpec{ObjectMeta: p.pod.ObjectMeta, Spec: pod}
}

// checkKubeVIP refuses a file with which nothing would answer at the address that kube-vip holds.
func (r *reading) checkKubeVIP() {
	i := slices.IndexFunc(r.system, func(p corev1.Pod) bool {
		return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
			return strings.Contains(c.Image, "kube-vip") && !strings.Contains(c.Image, "cloud-provider")
		})
	})
	if i >= 0 && r.cluster.LoadBalancer.Kind == config.External && !r.file().ListensEverywhere(layout.APIServer) {
		r.refuse(listenEverywhere+"; see "+manual+"#kube-vip", "kube-vip (pod %s) holds %s on the control planes, and "+
			"the API servers would not listen on it", r.system[i].Name, r.config.ControlPlaneEndpoint)
	}
}

const listenEverywhere = `write component "kube-apiserver" { flags = { bind-address = "0.0.0.0" } }`

// kubeadmFlags returns the flags that kubeadm gives a program on n by itself, or nil for an unknown program. Slipway's
// have the same effect. A name that begins with ? may be absent, and the value * stands for any.
// https://github.com/kubernetes/kubernetes/blob/v1.37.3/cmd/kubeadm/app/phases/controlplane/manifests.go
func kubeadmFlags(r *reading, name string, n config.Node) map[string]string {
	const client = "kubeconfig=CONF authentication-kubeconfig=CONF authorization-kubeconfig=CONF bind-address=127.0.0.1 " +
		"leader-elect=true "
	const serving = "client-ca-file=PKI/ca.crt requestheader-client-ca-file=PKI/front-proxy-ca.crt "
	text, ok := map[string]string{
		layout.APIServer: serving + `advertise-address=ADDRESS secure-port=6443 service-cluster-ip-range=SERVICES
			allow-privileged=true authorization-mode=Node,RBAC ?enable-admission-plugins=NodeRestriction
			enable-bootstrap-token-auth=true tls-cert-file=PKI/apiserver.crt tls-private-key-file=PKI/apiserver.key
			etcd-servers=https://LOOPBACK:2379 etcd-cafile=PKI/etcd/ca.crt
			etcd-certfile=PKI/apiserver-etcd-client.crt etcd-keyfile=PKI/apiserver-etcd-client.key
			kubelet-client-certificate=PKI/apiserver-kubelet-client.crt kubelet-client-key=PKI/apiserver-kubelet-client.key
			?kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname ?kubelet-certificate-authority=PKI/ca.crt
			proxy-client-cert-file=PKI/front-proxy-client.crt proxy-client-key-file=PKI/front-proxy-client.key
			requestheader-allowed-names=front-proxy-client requestheader-username-headers=X-Remote-User
			requestheader-group-headers=X-Remote-Group requestheader-extra-headers-prefix=X-Remote-Extra-
			service-account-issuer=ISSUER service-account-key-file=PKI/sa.pub service-account-signing-key-file=PKI/sa.key
			?service-account-lookup=true ?service-account-extend-token-expiration=false ?anonymous-auth=true
			?bind-address=ADDRESS ?etcd-prefix=/registry ?profiling=false`,
		layout.ControllerManager: client + serving + `?allocate-node-cidrs=ALLOCATE ?cluster-cidr=PODS
			?service-cluster-ip-range=SERVICES ?cluster-name=CLUSTER ?node-cidr-mask-size=24 ?node-cidr-mask-size-ipv4=24
			cluster-signing-cert-file=PKI/ca.crt cluster-signing-key-file=PKI/ca.key root-ca-file=PKI/ca.crt
			service-account-private-key-file=PKI/sa.key use-service-account-credentials=true
			controllers=*,bootstrapsigner,tokencleaner ?secure-port=10257 ?profiling=false`,
		layout.Scheduler: client + "?secure-port=10259 ?profiling=false",
		"etcd": `name=NODE data-dir=/var/lib/etcd initial-cluster=* ?initial-cluster-state=* ?initial-cluster-token=*
			listen-client-urls=https://LOOPBACK:2379,https://HOST:2379 advertise-client-urls=https://HOST:2379
			listen-peer-urls=https://HOST:2380 initial-advertise-peer-urls=https://HOST:2380
			listen-metrics-urls=http://LOOPBACK:2381 ?snapshot-count=10000
			client-cert-auth=true cert-file=PKI/etcd/server.crt key-file=PKI/etcd/server.key trusted-ca-file=PKI/etcd/ca.crt
			peer-client-cert-auth=true peer-cert-file=PKI/etcd/peer.crt peer-key-file=PKI/etcd/peer.key
			peer-trusted-ca-file=PKI/etcd/ca.crt ?auto-tls=false ?peer-auto-tls=false
			?feature-gates=InitialCorruptCheck=true ?watch-progress-notify-interval=5s
			?experimental-initial-corrupt-check=true ?experimental-watch-progress-notify-interval=5s`,
	}[name]
	if !ok {
		return nil
	}
	c := &r.cluster
	host, loopback := urlHosts(n)
	expand := strings.NewReplacer("HOST", host, "LOOPBACK", loopback,
		"PKI", layout.PKI, "ADDRESS", n.Address.String(), "NODE", n.Name, "CLUSTER", cmp.Or(r.config.ClusterName, c.Name),
		"SERVICES", r.config.Networking.ServiceSubnet, "PODS", r.config.Networking.PodSubnet,
		"ALLOCATE", strconv.FormatBool(r.config.Networking.PodSubnet != ""), "ISSUER", c.ServiceAccountIssuer(),
		"CONF", "/etc/kubernetes/"+strings.TrimPrefix(name, "kube-")+".conf")
	flags := map[string]string{}
	for _, item := range strings.Fields(text) {
		flag, value, _ := strings.Cut(item, "=")
		flags[flag] = expand.Replace(value)
	}
	return flags
}

// urlHosts returns n's address and the loopback address of its IP family, as they are written in URLs.
func urlHosts(n config.Node) (host, loopback string) {
	if n.Address.Is6() {
		return "[" + n.Address.String() + "]", "[::1]"
	}
	return n.Address.String(), "127.0.0.1"
}
