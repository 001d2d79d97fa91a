package components

import (
	"encoding/json"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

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
// runs where whoever is root has the cluster anyway, unless taints keep it off there.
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
	if slices.ContainsFunc(in.Cluster.ControlPlanes(), func(n config.Node) bool { return !slices.ContainsFunc(in.Taints(n), keepsAddonsOff) }) {
		deployment.Spec.Template.Spec.NodeSelector[layout.ControlPlaneRole] = ""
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
