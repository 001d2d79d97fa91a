package kubeadm

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// kubesprayPKI is where Kubespray keeps the certificates. It makes [layout.PKI] a link to it, which stays.
const kubesprayPKI = "/etc/kubernetes/ssl"

// canonicalPath returns the path in [layout.PKI] for a path in [kubesprayPKI].
func canonicalPath(file string) string {
	if file == kubesprayPKI || strings.HasPrefix(file, kubesprayPKI+"/") {
		return layout.PKI + strings.TrimPrefix(file, kubesprayPKI)
	}
	return file
}

var (
	// etcdClientFlag matches the flags by which an API server reaches etcd. With Slipway, each asks its own member.
	etcdClientFlag = regexp.MustCompile(`^etcd-(servers|cafile|certfile|keyfile)$`)
	// replacedServiceFlag matches the flags of Kubespray's etcd whose values make no difference to a member that has its data and its CA.
	replacedServiceFlag = regexp.MustCompile(`^(name|(peer-)?(cert|key|trusted-ca)-file|initial-cluster.*|proxy|enable-v2|` +
		`experimental-(initial-corrupt-check|watch-progress-notify-interval))$`)
)

// compareEtcdServices judges an etcd that kubeadm calls external. Slipway takes it over if it is Kubespray's: a service on
// each control plane, and nowhere else.
// https://github.com/kubernetes-sigs/kubespray/blob/master/roles/etcd/templates/etcd.env.j2
func (r *reading) compareEtcdServices() {
	external := r.config.Etcd.External
	if external == nil {
		return
	}
	const remedy = "Slipway's etcd runs on the control planes: move it there first, as static pods or as Kubespray's service"
	planes := r.cluster.ControlPlanes()
	if !isLocalEtcd(strings.Join(external.Endpoints, ","), planes) {
		r.refuse(remedy, "its etcd is external, at %s", strings.Join(external.Endpoints, ", "))
		return
	}
	var members []program
	for _, n := range planes {
		switch m := r.Machines[n.Name]; {
		case m == nil || r.TakenOver[n.Name] || m.StaticPods[layout.EtcdManifest].Name != "": // that pod is compared
		case m.EtcdService == nil:
			r.add(n.Name, Finding{What: "it has no " + layout.EtcdService + " that reads " + layout.EtcdServiceEnv, Remedy: remedy, Refused: true})
		default:
			members = append(members, r.serviceProgram(n, m.EtcdService))
		}
	}
	for _, p := range members {
		r.compareFlags(p, members)
	}
	r.tell("etcd's members become static pods, one at a time, and keep their CA. %s is stopped and disabled", layout.EtcdService)
}

// serviceProgram returns the member that command starts on n, with kubeadm's values where the difference does not matter.
func (r *reading) serviceProgram(n config.Node, command []string) program {
	p := newProgram("etcd", n, corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Command: command}}}}, r.Machines[n.Name])
	stock := kubeadmFlags(r, p.name, n)
	for _, flag := range []string{"trusted-ca-file", "peer-trusted-ca-file", "initial-advertise-peer-urls"} {
		want := layout.EtcdServiceCA
		if strings.HasSuffix(flag, "-urls") {
			want = stock[flag]
		}
		if p.flags[flag] != want {
			r.add(n.Name, Finding{What: "its etcd has --" + flag + "=" + p.flags[flag], Remedy: "Slipway takes over a member with " + want, Refused: true})
		}
	}
	maps.DeleteFunc(p.flags, func(flag, _ string) bool { return replacedServiceFlag.MatchString(flag) })
	for _, flag := range slices.Sorted(maps.Keys(stock)) {
		lacksMetrics := flag == "listen-metrics-urls" && p.flags[flag] == ""
		if replacedServiceFlag.MatchString(flag) || lacksMetrics {
			p.flags[flag] = stock[flag]
		}
	}
	return p
}

// describeStaticPod returns what becomes of a static pod that is not part of the control plane.
func describeStaticPod(name string) string {
	if name == "nginx-proxy" {
		return "the kubelet and kube-proxy no longer use Kubespray's nginx-proxy. It stays for pods that may, such as those of " +
			"your pod network, and does not learn of new control planes"
	}
	return "the static pod " + name + " stays on the machine, and is yours to look after"
}
