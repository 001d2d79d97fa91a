package approver

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubernetes/pkg/apis/certificates"
)

const controlPlaneLabel = "node-role.kubernetes.io/control-plane"

// judgeServing decides about a kubelet's serving certificate. The authority that signs it signs those of the API servers too, so it may
// hold nothing but the node's name and its one address in each IP family. A kubelet writes the addresses in its Node itself: they prove nothing.
//
// Upstream leaves this decision to whoever runs the cluster:
// https://kubernetes.io/docs/reference/access-authn-authz/kubelet-tls-bootstrapping/#certificate-rotation
func (a *approver) judgeServing(ctx context.Context, csr *certificatesv1.CertificateSigningRequest) (why string, err error) {
	name, isNode := strings.CutPrefix(csr.Spec.Username, nodeUser)
	if !isNode || !slices.Contains(csr.Spec.Groups, nodeGroup) {
		return "", refuse("%s is not a kubelet", csr.Spec.Username)
	}
	request, err := parse(csr.Spec.Request)
	if err != nil {
		return "", err
	}
	if err := certificates.ValidateKubeletServingCSR(request, sets.NewString(usages(csr)...)); err != nil {
		return "", refuse("this is not a request for a kubelet's serving certificate: %v", err)
	}
	cluster, err := a.cluster(ctx)
	if err != nil {
		return "", err
	}
	if err := cluster.judgeName(name); err != nil {
		return "", err
	}
	node, err := a.worker(csr, request, cluster)
	if err != nil {
		return "", err
	}
	for _, wanted := range request.DNSNames {
		if wanted != name {
			return "", refuse("%q is not the name of node %s", wanted, name)
		}
	}
	addresses, err := cluster.requestedAddresses(request.IPAddresses)
	if err != nil {
		return "", err
	}
	if len(addresses) == 0 {
		return "It holds the node's own name only.", a.recordRequest(ctx, cluster, csr, request)
	}
	for _, address := range addresses {
		if err := a.judgeAddress(ctx, cluster, node, address); err != nil {
			return "", err
		}
	}
	return "It holds the node's own name and address only.", a.recordRequest(ctx, cluster, csr, request)
}

// judgeAddress wants the address to be the one that the cluster's file declares for the node, or else the one that was approved first.
func (a *approver) judgeAddress(ctx context.Context, c *cluster, node *corev1.Node, address netip.Addr) error {
	if declared, ok := c.Addresses[node.Name]; ok {
		if declared != address && c.SecondaryAddresses[node.Name] != address {
			return refuse("%s is not the address of node %s: it is declared as %s", address, node.Name, declared)
		}
		return nil
	}
	if err := c.judgeAddress(address); err != nil {
		return err
	}
	return a.rememberAddress(ctx, c, node.Name, address, func(approved map[string]string) error {
		all, err := a.nodes.List(labels.Everything())
		if err != nil {
			return err
		}
		if !hasAddress(node, address) {
			return fmt.Errorf("the Node %s does not have the address %s yet", node.Name, address)
		}
		for _, other := range all {
			known := strings.Fields(approved[other.Name])
			if other.Name != node.Name && (slices.Contains(known, address.String()) || len(known) == 0 && hasAddress(other, address)) {
				return refuse("%s is the address of node %s, too", address, other.Name)
			}
		}
		return nil
	})
}

func hasAddress(n *corev1.Node, address netip.Addr) bool {
	return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool {
		parsed, err := netip.ParseAddr(a.Address)
		return err == nil && parsed.Unmap() == address
	})
}
