package approver

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/kubernetes/pkg/apis/certificates"

	"github.com/slipway/slipway/distro/kube/issued"
)

const (
	nodeUser  = "system:node:" // a kubelet's user, with its node's name
	nodeGroup = "system:nodes"
	// joinersGroup is the group of bootstrap tokens that let machines join.
	joinersGroup = "system:bootstrappers:kubeadm:default-node-token"
)

// verdict is a decision about a request.
type verdict struct {
	kind certificatesv1.RequestConditionType
	why  string
}

// refusal is a request that must never be approved. Any other error means that nothing can be decided yet.
type refusal struct{ why string }

func (r *refusal) Error() string { return r.why }

func refuse(format string, args ...any) error { return &refusal{fmt.Sprintf(format, args...)} }

// judge decides about a request; nil if others do. An error means that nothing can be decided yet.
func (a *approver) judge(ctx context.Context, csr *certificatesv1.CertificateSigningRequest) (*verdict, error) {
	var err error
	var why string
	switch {
	case csr.Spec.SignerName == certificatesv1.KubeAPIServerClientKubeletSignerName && slices.Contains(csr.Spec.Groups, joinersGroup):
		why, err = a.judgeJoining(ctx, csr)
	case csr.Spec.SignerName == certificatesv1.KubeAPIServerClientKubeletSignerName && slices.Contains(csr.Spec.Groups, nodeGroup):
		why, err = a.judgeRenewal(ctx, csr)
	case csr.Spec.SignerName == certificatesv1.KubeletServingSignerName:
		why, err = a.judgeServing(ctx, csr)
	default:
		return nil, nil
	}
	if name, isNode := strings.CutPrefix(csr.Spec.Username, nodeUser); isNode && err == nil { // so it has a Node
		err = a.releaseName(ctx, name)
	}
	if refused := new(refusal); errors.As(err, &refused) {
		return &verdict{certificatesv1.CertificateDenied, refused.why}, nil
	}
	if err != nil {
		return nil, err
	}
	return &verdict{certificatesv1.CertificateApproved, why}, nil
}

// parse reads the request itself, which must be signed with its own key.
func parse(text []byte) (*x509.CertificateRequest, error) {
	block, rest := pem.Decode(text)
	if block == nil || block.Type != "CERTIFICATE REQUEST" || len(strings.TrimSpace(string(rest))) > 0 {
		return nil, refuse("this is not one certificate request in PEM")
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if err == nil {
		err = request.CheckSignature()
	}
	if err != nil {
		return nil, refuse("the certificate request is damaged: %v", err)
	}
	return request, nil
}

func usages(csr *certificatesv1.CertificateSigningRequest) (out []string) {
	for _, u := range csr.Spec.Usages {
		out = append(out, string(u))
	}
	return out
}

// firstLifetime is [issued.FirstLifetime] in seconds.
const firstLifetime = int32(issued.FirstLifetime / time.Second)

// judgeJoining decides about the first client certificate of a machine that joins with a bootstrap token. Upstream would
// approve any name, and with it the identity of a node that exists, or of a control plane. A token is good for new workers only.
func (a *approver) judgeJoining(ctx context.Context, csr *certificatesv1.CertificateSigningRequest) (why string, err error) {
	request, err := parse(csr.Spec.Request)
	if err != nil {
		return "", err
	}
	if err := certificates.ValidateKubeletClientCSR(request, sets.NewString(usages(csr)...)); err != nil {
		return "", refuse("this is not a request for a kubelet's client certificate: %v", err)
	}
	if s := csr.Spec.ExpirationSeconds; s == nil || *s > firstLifetime {
		return "", refuse("the first certificate may last for %d seconds at most: the node renews it once it has joined", firstLifetime)
	}
	name := strings.TrimPrefix(request.Subject.CommonName, nodeUser)
	cluster, err := a.cluster(ctx)
	if err != nil {
		return "", err
	}
	if err := cluster.judgeName(name); err != nil {
		return "", err
	}
	if err := a.judgeUnregistered(ctx, name); err != nil {
		return "", err
	}
	if _, declared := cluster.Addresses[name]; declared { // its Node is not there yet, or was deleted
		return "", refuse("%s is in the cluster's file: slipway apply makes it, without a token", name)
	}
	if err := a.recordRequest(ctx, cluster, csr, request); err != nil {
		return "", err
	}
	if err := a.reserveName(ctx, csr, name); err != nil { // after the record, whose limit also bounds the reservations
		return "", err
	}
	if err := a.forgetAddress(ctx, name); err != nil {
		return "", err
	}
	return "No Node has this name, and no control plane.", nil
}

// judgeRenewal decides about the next client certificate of a kubelet. Upstream would let any holder of a node's certificate renew it forever,
// also when there is no such Node, or when it is a control plane's by now.
func (a *approver) judgeRenewal(ctx context.Context, csr *certificatesv1.CertificateSigningRequest) (why string, err error) {
	request, err := parse(csr.Spec.Request)
	if err != nil {
		return "", err
	}
	if err := certificates.ValidateKubeletClientCSR(request, sets.NewString(usages(csr)...)); err != nil {
		return "", refuse("this is not a request for a kubelet's client certificate: %v", err)
	}
	cluster, err := a.cluster(ctx)
	if err != nil {
		return "", err
	}
	if _, err := a.worker(csr, request, cluster); err != nil {
		return "", err
	}
	return "The node renews its own certificate.", a.recordRequest(ctx, cluster, csr, request)
}

// worker is the Node of the kubelet that asks for a certificate of its own. Control planes are refused: theirs are not issued on request.
func (a *approver) worker(csr *certificatesv1.CertificateSigningRequest, request *x509.CertificateRequest, c *cluster) (*corev1.Node, error) {
	if request.Subject.CommonName != csr.Spec.Username {
		return nil, refuse("%s asks for a certificate of %s", csr.Spec.Username, request.Subject.CommonName)
	}
	name := strings.TrimPrefix(csr.Spec.Username, nodeUser)
	node, err := a.nodes.Get(name)
	if apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("there is no Node %s yet", name)
	}
	if err != nil {
		return nil, err
	}
	if _, is := node.Labels[controlPlaneLabel]; is || slices.Contains(c.ControlPlanes, name) {
		return nil, refuse("%s is a control plane: its certificates are not issued on request", name)
	}
	return node, nil
}

const controlPlaneLabel = "node-role.kubernetes.io/control-plane"

// judgeServing decides about a kubelet's serving certificate. The authority that signs it signs those of the API servers too, so it may
// hold nothing but the node's name and its one address in each IP family. A kubelet writes the addresses in its Node itself: they prove nothing.
//
// Upstream leaves this decision to the cluster's operator:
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

// Where Slipway says what the cluster is: beside the declaration by which machines join.
const (
	clusterMap = "slipway"
	clusterKey = "approver.json"
)

// cluster is what certificates are judged by. components.approverFacts writes it.
type cluster struct {
	ControlPlanes []string              `json:"controlPlanes"`
	Addresses     map[string]netip.Addr `json:"addresses"` // of declared nodes
	APINames      []string              `json:"apiNames"`  // names and addresses in the API servers' certificates
	Ranges        []netip.Prefix        `json:"ranges"`    // of pods and Services
	Domain        string                `json:"domain"`    // of Services

	SecondaryAddresses map[string]netip.Addr `json:"secondaryAddresses"` // of declared nodes, in a dual-stack cluster

	SigningDuration time.Duration `json:"signingDuration"` // of the controller manager; 0 for its default
}

func (a *approver) cluster(ctx context.Context) (*cluster, error) {
	kept, err := a.client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, clusterMap, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read what the cluster is: %w", err)
	}
	return readCluster(kept.Data[clusterKey])
}

func readCluster(text string) (*cluster, error) {
	c := new(cluster)
	if err := json.Unmarshal([]byte(text), c); err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %s: %w; slipway token create writes it anew", clusterMap, clusterKey, err)
	}
	return c, nil
}

// judgeName refuses names that a machine with a token must not have.
func (c *cluster) judgeName(name string) error {
	_, notAddress := netip.ParseAddr(name)
	api := x509.Certificate{DNSNames: c.APINames}
	switch {
	case len(validation.IsDNS1123Subdomain(name)) > 0 || notAddress == nil:
		return refuse("%q is not the name of a node", name)
	case slices.Contains(c.ControlPlanes, name):
		return refuse("%s is a control plane: a token is good for workers only", name)
	case api.VerifyHostname(name) == nil || within(name, "localhost"):
		return refuse("%s is a name of the API servers", name)
	case within(name, "svc") || within(name, c.Domain):
		return refuse("%s is a name that Services have", name)
	}
	return nil
}

func within(name, domain string) bool {
	return domain != "" && (name == domain || strings.HasSuffix(name, "."+domain))
}

// judgeAddress refuses addresses that no worker has.
func (c *cluster) judgeAddress(address netip.Addr) error {
	if !address.IsGlobalUnicast() {
		return refuse("%s is not the address of a machine", address)
	}
	for _, r := range c.Ranges {
		if r.Contains(address) {
			return refuse("%s is in %s, the range of pods or Services", address, r)
		}
	}
	if slices.Contains(c.APINames, address.String()) {
		return refuse("%s is an address of the API servers", address)
	}
	for name, declared := range c.Addresses {
		if declared == address || c.SecondaryAddresses[name] == address {
			return refuse("%s is the declared address of node %s", address, name)
		}
	}
	return nil
}

func (c *cluster) isDualStack() bool { return len(c.SecondaryAddresses) > 0 }

// requestedAddresses returns the addresses of a request, IPv4 first. It refuses more than one, except for one of each
// IP family in a dual-stack cluster.
func (c *cluster) requestedAddresses(list []net.IP) (out []netip.Addr, _ error) {
	for _, ip := range list {
		address, _ := netip.AddrFromSlice(ip) // the parser has checked its length
		out = append(out, address.Unmap())
	}
	slices.SortFunc(out, netip.Addr.Compare)
	if isPair := c.isDualStack() && len(out) == 2 && out[0].Is4() && out[1].Is6(); len(out) > 1 && !isPair {
		return nil, refuse("a node has one address in each of the cluster's IP families, and the request has %v", list)
	}
	return out, nil
}
