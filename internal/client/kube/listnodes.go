package kube

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/base/layout"
)

// NodeSummary holds the name, the address and the roles of a Node.
type NodeSummary struct {
	Name    string
	Address string   // its InternalIP; "" if the kubelet never reported one
	Roles   []string // from its node-role.kubernetes.io labels
}

// ManagedNodes returns the nodes that have Slipway's annotation. It omits nodes that other tools joined.
func (c *Client) ManagedNodes(ctx context.Context) ([]NodeSummary, error) {
	return c.nodeSummaries(ctx, func(n *corev1.Node) bool {
		_, ours := n.Annotations[layout.OwnedAnnotation]
		return ours
	})
}

// AllNodes returns the name, the address and the roles of every node.
func (c *Client) AllNodes(ctx context.Context) ([]NodeSummary, error) {
	return c.nodeSummaries(ctx, func(*corev1.Node) bool { return true })
}

func (c *Client) nodeSummaries(ctx context.Context, which func(*corev1.Node) bool) ([]NodeSummary, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	var out []NodeSummary
	for _, n := range nodes {
		if which(&n) {
			out = append(out, nodeSummary(&n))
		}
	}
	return out, nil
}

// nodes lists all nodes that are registered, or of the named ones those that are.
func (c *Client) nodes(ctx context.Context, names ...string) (named []corev1.Node, err error) {
	for _, name := range names {
		n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read node %s: %w", name, err)
		}
		named = append(named, *n)
	}
	if len(names) > 0 {
		return named, nil
	}
	list, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	for _, n := range list.Items { // names go into files, and into commands that people copy
		if len(validation.IsDNS1123Subdomain(n.Name)) > 0 {
			return nil, fmt.Errorf("list nodes: the API gives one the name %.80q, which no API server takes: somebody else answers in its place, or broke into it", n.Name)
		}
	}
	return list.Items, nil
}

// NodeNames returns the names of all registered nodes, as a set.
func (c *Client) NodeNames(ctx context.Context) (map[string]bool, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	out := map[string]bool{}
	for _, n := range nodes {
		out[n.Name] = true
	}
	return out, nil
}

func nodeSummary(n *corev1.Node) NodeSummary {
	m := NodeSummary{Name: n.Name}
	for label := range n.Labels {
		if role, ok := strings.CutPrefix(label, layout.RoleLabelPrefix); ok {
			m.Roles = append(m.Roles, role)
		}
	}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && m.Address == "" {
			m.Address = a.Address
		}
	}
	return m
}
