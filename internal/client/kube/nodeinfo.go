package kube

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NodeInfo summarizes the status of one Node.
type NodeInfo struct {
	Name, Address string
	NotReady      string // the reason; "" if the node is Ready
	Cordoned      bool
	Version       string // of the kubelet, without "v"
	Runtime       string // "containerd 2.4.2"
	OS, Kernel    string
	Pods          int      // how many have not terminated
	Conditions    []string // the types, other than Ready, whose status is not False
}

// NodeInfo returns a summary of each node, with the number of its pods that have not ended.
func (o *Overview) NodeInfo() []NodeInfo {
	count := map[string]int{}
	for _, p := range o.Pods.Items {
		if p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed {
			count[p.Spec.NodeName]++
		}
	}
	var out []NodeInfo
	for _, n := range o.Nodes.Items {
		out = append(out, info(&n, count[n.Name]))
	}
	return out
}

func info(n *corev1.Node, pods int) NodeInfo {
	i := NodeInfo{
		Name: n.Name, NotReady: NotReadyReason(n), Cordoned: n.Spec.Unschedulable, Pods: pods,
		Version: strings.TrimPrefix(n.Status.NodeInfo.KubeletVersion, "v"),
		Runtime: strings.Replace(n.Status.NodeInfo.ContainerRuntimeVersion, "://", " ", 1),
		OS:      n.Status.NodeInfo.OSImage, Kernel: n.Status.NodeInfo.KernelVersion,
	}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && i.Address == "" {
			i.Address = a.Address
		}
	}
	for _, cond := range n.Status.Conditions {
		if cond.Type != corev1.NodeReady && cond.Status != corev1.ConditionFalse {
			i.Conditions = append(i.Conditions, string(cond.Type))
		}
	}
	return i
}

// Leader returns the node that holds the named Lease of kube-system, or "" if the Lease is missing or has no holder.
func (o *Overview) Leader(name string) string {
	for _, lease := range o.Leases.Items {
		if lease.Namespace == metav1.NamespaceSystem && lease.Name == name && lease.Spec.HolderIdentity != nil {
			host, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_") // "cp-1_0b4f…": the host's name and a random part
			return host
		}
	}
	return ""
}

// KubeletVersions returns the kubelet version of each node, without "v", by node name.
func (c *Client) KubeletVersions(ctx context.Context) (map[string]string, error) {
	nodes, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	out := map[string]string{}
	for _, n := range nodes.Items {
		out[n.Name] = strings.TrimPrefix(n.Status.NodeInfo.KubeletVersion, "v")
	}
	return out, nil
}
