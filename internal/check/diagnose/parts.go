package diagnose

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// part is something that can fail: the kubelet of w-1, the Service shop/web, the quorum.
type part struct {
	kind kind
	name string // of a node or an object; "" if the cluster has only one
}

// anyOne stands for all parts of a kind.
const anyOne = "*"

// kind is in the order in which findings are shown: what others stand on comes first.
type kind int

const (
	// Each node has these.
	hardware kind = iota
	firewall      // or whatever else drops its packets
	containerRuntime
	kubelet
	etcdProcess
	etcdVote
	apiServer
	controllerManager
	scheduler
	haproxy
	keepalived
	wayToAPI
	cni
	podNetwork
	proxy
	resolver
	readiness
	pressure
	kubeletPort
	cordon
	// The cluster has these.
	operation
	quorum
	api
	endpoint
	controllers
	scheduling
	cfg // an object of Slipway's
	webhook
	networkPolicy
	workload
	claim
	service
	apiService
	paths
	symptom // nothing needs it, and two of them have nothing to do with each other
	remark  // like a symptom, but shown last
)

func (k kind) of(name string) part { return part{k, name} }

func (k kind) perNode() bool { return k < operation }

func systemWorkload(name string) part { return workload.of(metav1.NamespaceSystem + "/" + name) }

// needs are the parts without which p fails.
func (p part) needs() []part {
	switch n := p.name; p.kind {
	case containerRuntime, resolver, pressure:
		return []part{hardware.of(n)}
	case kubelet:
		return []part{containerRuntime.of(n)}
	case etcdProcess, haproxy, keepalived:
		return []part{kubelet.of(n)}
	case etcdVote:
		return []part{etcdProcess.of(n), quorum.of(""), firewall.of(n)}
	case apiServer:
		return []part{etcdVote.of(n)}
	case controllerManager, scheduler:
		return []part{apiServer.of(n)}
	case wayToAPI:
		return []part{kubelet.of(n), apiServer.of(n), haproxy.of(n), api.of(""), endpoint.of("")}
	case cni, podNetwork:
		return []part{hardware.of(n), systemWorkload("flannel")}
	case proxy:
		return []part{hardware.of(n), systemWorkload("kube-proxy")}
	case readiness, kubeletPort:
		return []part{wayToAPI.of(n)}
	}
	return nil
}

// programKind returns the kind of the named service or static pod, or symptom if the name is unknown.
func programKind(name string) kind {
	if k, ok := map[string]kind{
		"containerd": containerRuntime, "kubelet": kubelet, "etcd": etcdProcess, layout.APIServer: apiServer,
		layout.ControllerManager: controllerManager, layout.Scheduler: scheduler, "haproxy": haproxy, "keepalived": keepalived,
	}[name]; ok {
		return k
	}
	return symptom
}

// readerOf returns the kind of part that depends on a machine's file or setting. The first matching word decides.
func readerOf(resourceID string) kind {
	for _, r := range []struct {
		word string
		kind kind
	}{
		{"image ", containerRuntime}, {"bin/kube", kubelet},
		{"apiserver", apiServer}, {"containerd", containerRuntime}, {"runc", containerRuntime}, {"kubelet", kubelet}, {"swap", kubelet},
		{layout.PKI + "/ca.crt", kubelet}, {"/etcd/", etcdProcess}, {"/etcd.yaml", etcdProcess}, {layout.Etcd, etcdProcess},
		{"controller-manager", controllerManager}, {"scheduler", scheduler}, {"haproxy", haproxy}, {"keepalived", keepalived},
		{"cni", cni}, {"sysctl net.", podNetwork}, {"module ", podNetwork}, {"admin.conf", symptom}, {layout.Kubernetes, apiServer},
	} {
		if strings.Contains(resourceID, r.word) {
			return r.kind
		}
	}
	return symptom
}

// ofControlPlanes are the parts of that kind on all machines that could have one.
func ofControlPlanes(e *Evidence, k kind) (out []part) {
	for _, m := range e.Machines {
		if m.Role != config.Worker {
			out = append(out, k.of(m.Name))
		}
	}
	return out
}
