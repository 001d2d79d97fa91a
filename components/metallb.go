package components

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// MetalLBNamespace is the namespace in which MetalLB runs. It differs from upstream's, so that it is not mistaken for
// a manual installation.
const MetalLBNamespace = "slipway-addresses"

// pools are those that this cluster may use. A copy leaves the addresses to the original.
func (in *Input) pools() []config.AddressPool {
	if in.Copy {
		return nil
	}
	return in.Cluster.AddressPools
}

// copyMark is on control planes of a restored cluster as long as the original may still run. Whoever applies learns it from there.
func (in *Input) copyMark(n config.Node) ([]node.Resource, error) {
	if !in.Copy || n.Role != config.ControlPlane {
		return nil, nil
	}
	return []node.Resource{textFile(layout.Copy, 0o644, []byte("This cluster was restored from an archive, and the original may still run. So it gives Services no addresses, and uses no BMC.\n"+
		"If it has taken the original's place for good: slipway apply --accept replace-original\n"))}, nil
}

// addresses gives Services of type LoadBalancer addresses that clients outside of the cluster reach. MetalLB runs only where there is a pool.
func (in *Input) addresses() ([]runtime.Object, error) {
	if len(in.pools()) == 0 {
		return nil, nil
	}
	kinds, err := in.bundledCRDs()
	if err != nil {
		return nil, err
	}
	settings, err := speakerSettings()
	if err != nil {
		return nil, err
	}
	config := configMap(speaker, settings)
	config.Namespace = MetalLBNamespace
	out := append([]runtime.Object{&corev1.Namespace{TypeMeta: typeMeta("v1", "Namespace"), ObjectMeta: meta("", MetalLBNamespace, map[string]string{
		"pod-security.kubernetes.io/enforce": "privileged", // speakers use the machine's network
	})}}, kinds...)
	out = append(append(out, metallbAccess()...), config, in.metallbController(), in.metallbSpeaker(settings))
	for _, p := range in.pools() {
		var ranges []any
		for _, r := range p.Ranges {
			ranges = append(ranges, r.String())
		}
		pool := object("metallb.io/v1beta1", "IPAddressPool", MetalLBNamespace, p.Name)
		pool.Object["spec"] = map[string]any{"addresses": ranges}
		out = append(out, pool, announcement(p))
	}
	return append(out, in.routers()...), nil
}

// MetalLBWorkloads returns references to MetalLB's Deployment and DaemonSet. They have only a kind, a namespace and a
// name.
func MetalLBWorkloads() []*unstructured.Unstructured {
	return []*unstructured.Unstructured{object("apps/v1", "Deployment", MetalLBNamespace, metallb), object("apps/v1", "DaemonSet", MetalLBNamespace, speaker)}
}

// retiredAddresses are pools that left the file. MetalLB goes with the last one.
func (in *Input) retiredAddresses() []*unstructured.Unstructured {
	if len(in.pools()) > 0 {
		return in.retiredPools()
	}
	// The pools would go with the namespace. They are listed so that a plan names them.
	out := append(in.retiredPools(), object("v1", "Namespace", "", MetalLBNamespace))
	for _, name := range []string{metallb, speaker} {
		out = append(out, object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", "slipway:"+name), object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "slipway:"+name))
	}
	return append(out, namedCRDs()...)
}

const (
	metallb = "metallb" // the image, and the controller, which chooses addresses
	speaker = "metallb-speaker"
	// speakersKey is the Secret by which speakers know each other. The controller makes it, once.
	speakersKey = "memberlist"
)

// speakerSettings let speakers give up a silent one within three seconds, as a rule, and rarely after more than four. With memberlist's defaults it is up to 24. Both grow
// slowly beyond ten nodes.
func speakerSettings() (map[string]string, error) {
	members, err := json.MarshalIndent(map[string]any{
		// Others are asked after the timeout, and have to answer within the same time again. If they are late for the interval, a speaker believes
		// that the fault is its own, and waits longer from then on.
		"ProbeInterval": "500ms", "ProbeTimeout": "200ms", "SuspicionMult": 3, "SuspicionMaxTimeoutMult": 2,
		// The defaults, which have to be written too.
		"TCPTimeout": "10s", "IndirectChecks": 3, "RetransmitMult": 4, "PushPullInterval": "30s", "DisableTcpPings": false, "AwarenessMaxMultiplier": 8,
		"GossipNodes": 3, "GossipInterval": "200ms", "GossipToTheDeadTime": "30s", "GossipVerifyIncoming": true, "GossipVerifyOutgoing": true,
		"EnableCompression": true, "HandoffQueueDepth": 1024, "UDPBufferSize": 1400, "QueueCheckInterval": "30s",
	}, "", "  ")
	return map[string]string{
		"members.json": string(members),
		// Behind these is nobody but pods.
		"excludel2.yaml": `announcedInterfacesToExclude: ["^lo$", "^cni", "^flannel", "^veth", "^kube-ipvs", "^docker", "^virbr", "^lxc", "^dummy", "^tunl"]` + "\n",
	}, err
}

// metallbController is only one: two could give the same address to two Services. With its rights, traffic to any address can be had from all nodes. So it
// runs on a control plane, whatever its taints: root there has the cluster anyway.
func (in *Input) metallbController() *appsv1.Deployment {
	pod := corev1.PodSpec{
		ServiceAccountName: metallb, TerminationGracePeriodSeconds: ptr.To(int64(2)),
		Containers: []corev1.Container{{
			Name: metallb, Image: in.ref(metallb), ImagePullPolicy: corev1.PullNever,
			Command:       []string{"/usr/local/bin/metallb-controller", "--port=0", "--webhook-mode=disabled", "--deployment=" + metallb, "--ml-secret-name=" + speakersKey},
			Env:           []corev1.EnvVar{fieldEnv("METALLB_NAMESPACE", "metadata.namespace"), fieldEnv("METALLB_POD_NAME", "metadata.name")},
			LivenessProbe: podProbe("/healthz", layout.MetalLBHealthPort, 10, 5), ReadinessProbe: podProbe("/readyz", layout.MetalLBHealthPort, 1, 3),
			Resources: requests("10m", "60Mi"),
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true),
				RunAsNonRoot: ptr.To(true), RunAsUser: ptr.To(int64(65534)),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
	}
	deployment := in.addon(metallb, map[string]string{"k8s-app": metallb}, pod, nil, 1)
	deployment.Namespace = MetalLBNamespace
	spec := &deployment.Spec.Template.Spec
	spec.NodeSelector[layout.ControlPlaneRole] = ""
	for _, n := range in.Cluster.ControlPlanes() {
		for _, t := range in.Taints(n) {
			toleration := corev1.Toleration{Key: t.Key, Operator: corev1.TolerationOpExists, Effect: t.Effect}
			if keepsAddonsOff(t) && !slices.Contains(spec.Tolerations, toleration) {
				spec.Tolerations = append(spec.Tolerations, toleration)
			}
		}
	}
	return deployment
}

// metallbSpeaker answers for addresses. The speakers of all nodes agree which of them answers for which one.
func (in *Input) metallbSpeaker(settings map[string]string) *appsv1.DaemonSet {
	host, port := in.endpointEnv() // as for the pod network
	pod := corev1.PodSpec{
		ServiceAccountName: speaker, TerminationGracePeriodSeconds: ptr.To(int64(2)),
		Containers: []corev1.Container{{
			Name: speaker, Image: in.ref(metallb), ImagePullPolicy: corev1.PullNever,
			Command: []string{"/usr/local/bin/metallb-speaker", "--port=0",
				"--ml-labels=k8s-app=" + speaker, fmt.Sprintf("--ml-bindport=%d", layout.MetalLBMemberlistPort), "--ml-secret-key-path=/etc/memberlist"},
			Env: []corev1.EnvVar{
				fieldEnv("METALLB_NAMESPACE", "metadata.namespace"), fieldEnv("METALLB_POD_NAME", "metadata.name"),
				fieldEnv("METALLB_NODE_NAME", "spec.nodeName"), fieldEnv("METALLB_ML_BIND_ADDR", "status.hostIP"),
				host, port,
			},
			LivenessProbe:  probe(httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.MetalLBHealthPort, "/healthz"), 10, 6),
			ReadinessProbe: probe(httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.MetalLBHealthPort, "/readyz"), 1, 3),
			Resources:      requests("10m", "60Mi"),
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"NET_RAW"}}, // to answer ARP
			},
			VolumeMounts: []corev1.VolumeMount{
				{Name: "settings", MountPath: "/etc/metallb", ReadOnly: true}, {Name: "key", MountPath: "/etc/memberlist", ReadOnly: true},
			},
		}},
		Volumes: []corev1.Volume{
			{Name: "settings", VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{
				LocalObjectReference: corev1.LocalObjectReference{Name: speaker},
				Items:                []corev1.KeyToPath{{Key: "excludel2.yaml", Path: "excludel2.yaml"}, {Key: "members.json", Path: "memberlist/config.json"}},
			}}},
			{Name: "key", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: speakersKey}}},
		},
	}
	daemon := daemonSet(speaker, map[string]string{"k8s-app": speaker}, pod, in.inputsOf(metallb, settings))
	daemon.Namespace = MetalLBNamespace
	return daemon
}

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

// ownKind marks kinds of objects that Slipway has given to the API.
func ownKind() map[string]string {
	return map[string]string{"app.kubernetes.io/managed-by": "slipway"}
}

// namedCRDs returns MetalLB's CRDs with only their names and Slipway's label. CRDs without the label belong to a MetalLB
// that the user has installed.
func namedCRDs() (out []*unstructured.Unstructured) {
	for _, plural := range []string{
		"bfdprofiles", "bgpadvertisements", "bgppeers", "communities", "configurationstates", "ipaddresspools", "l2advertisements",
		"servicebgpstatuses", "servicel2statuses",
	} {
		crd := object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", plural+".metallb.io")
		crd.SetLabels(ownKind())
		out = append(out, crd)
	}
	return out
}

// bundledCRDs decodes the CRDs of the bundle. It accepts only those of namedCRDs, because Slipway could never remove others.
func (in *Input) bundledCRDs() (out []runtime.Object, err error) {
	known := namedCRDs()
	for documents := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(in.Payload.CRDs), 4096); ; {
		crd := new(unstructured.Unstructured)
		if err := documents.Decode(&crd.Object); errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return nil, fmt.Errorf("read the bundle's CRDs: %w", err)
		}
		if len(crd.Object) == 0 {
			continue
		}
		if !slices.ContainsFunc(known, func(k *unstructured.Unstructured) bool {
			return k.GroupVersionKind() == crd.GroupVersionKind() && k.GetName() == crd.GetName()
		}) {
			return nil, fmt.Errorf("the bundle holds %.60q %.100q, expected only the CRDs of MetalLB that this slipway knows: use a newer Slipway, or build the bundle with this one",
				crd.GetKind(), crd.GetName())
		}
		crd.SetLabels(ownKind())
		out = append(out, crd)
	}
}

// metallbAccess has upstream's rights, less those for webhooks and for other routing daemons.
func metallbAccess() (out []runtime.Object) {
	grants := func(name string, everywhere, own []rbacv1.PolicyRule) {
		account, subject := serviceAccount(name), rbacv1.Subject{Kind: "ServiceAccount", Namespace: MetalLBNamespace, Name: name}
		account.Namespace = MetalLBNamespace
		out = append(out, account, clusterRole("slipway:"+name, everywhere...), bind("slipway:"+name, "slipway:"+name, subject))
		out = append(out, grant(MetalLBNamespace, name, own, subject)...)
	}
	settings := rule("metallb.io", []string{"ipaddresspools", "l2advertisements", "bgpadvertisements", "bgppeers", "bfdprofiles", "communities"}, "get", "list", "watch")
	state := rule("metallb.io", []string{"configurationstates", "configurationstates/status"}, "*")
	events := rule("", []string{"events"}, "create", "patch")
	grants(metallb,
		[]rbacv1.PolicyRule{rule("", []string{"services", "namespaces"}, "get", "list", "watch"), rule("", []string{"services/status"}, "update"), events, state},
		[]rbacv1.PolicyRule{
			settings, rule("metallb.io", []string{"ipaddresspools/status"}, "update"),
			rule("", []string{"pods"}, "get"), rule("apps", []string{"deployments"}, "get"), rule("", []string{"secrets"}, "list", "create"),
		})
	grants(speaker,
		[]rbacv1.PolicyRule{
			rule("", []string{"services", "nodes", "namespaces"}, "get", "list", "watch"), rule("discovery.k8s.io", []string{"endpointslices"}, "get", "list", "watch"),
			events, state, rule("metallb.io", []string{"servicel2statuses", "servicel2statuses/status"}, "*"),
		},
		[]rbacv1.PolicyRule{
			settings, rule("metallb.io", []string{"servicebgpstatuses", "servicebgpstatuses/status"}, "*"),
			rule("", []string{"pods"}, "get", "list"), rule("", []string{"secrets", "configmaps"}, "get", "list", "watch"),
		})
	return out
}
