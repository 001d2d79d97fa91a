package issued

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/util/cert"
)

// AddressMap is the ConfigMap in kube-system in which the approver keeps the address of each node that joined, by name.
const AddressMap = "kubelet-approver"

const nodeUser = "system:node:"

// traces returns what the cluster still shows of certificates that nobody recorded: signed requests, workers' Nodes, and approved
// addresses. The last two do not tell the end, so they count for a whole lifetime from now.
func (r Record) traces(ctx context.Context) (list []Certificate, err error) {
	for page := (metav1.ListOptions{Limit: 500}); ; {
		requests, err := r.Client.CertificatesV1().CertificateSigningRequests().List(ctx, page)
		if err != nil {
			return nil, fmt.Errorf("list certificate requests: %w", err)
		}
		for i := range requests.Items {
			list = append(list, r.Signed(&requests.Items[i])...)
		}
		if page.Continue = requests.Continue; page.Continue == "" {
			break
		}
	}
	end := time.Now().Add(r.Lifetime)
	workers, err := r.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: "!node-role.kubernetes.io/control-plane"})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	for _, n := range workers.Items {
		list = append(list, Certificate{Kind: Client, Name: n.Name, NotAfter: end})
	}
	addresses, _, err := r.get(ctx, AddressMap)
	for name, texts := range addresses.Data {
		for text := range strings.SplitSeq(texts, " ") {
			address, _ := netip.ParseAddr(text) // the name counts without an address, too
			list = append(list, Certificate{Kind: Serving, Name: name, Address: address, NotAfter: end})
		}
	}
	return slices.DeleteFunc(list, r.irrelevant), err
}

// Signed returns the names and addresses in the kubelet's certificate that was signed for csr, with its real end.
// It returns nothing for other signers, or if csr has no certificate.
func (r Record) Signed(csr *certificatesv1.CertificateSigningRequest) (list []Certificate) {
	chain, err := cert.ParseCertsPEM(csr.Status.Certificate)
	if err != nil { // the API server accepts only valid certificates, so there is none yet
		return nil
	}
	leaf := chain[0]
	c, ok := Requested(csr, leaf.Subject.CommonName, leaf.NotAfter)
	if !ok {
		return nil
	}
	list = append(list, c)
	for _, ip := range leaf.IPAddresses {
		address, _ := netip.AddrFromSlice(ip) // the parser has checked its length
		c.Address = address.Unmap()
		list = append(list, c)
	}
	c.Address = netip.Addr{}
	for _, name := range leaf.DNSNames {
		c.Name = strings.ToLower(name)
		list = append(list, c)
	}
	return slices.DeleteFunc(list, r.irrelevant)
}

// Requested returns the entry, without an address, for the certificate with commonName that csr asks for.
// ok is false if the signer is not one for kubelets.
func Requested(csr *certificatesv1.CertificateSigningRequest, commonName string, notAfter time.Time) (c Certificate, ok bool) {
	c = Certificate{Kind: Client, Name: strings.TrimPrefix(commonName, nodeUser), NotAfter: notAfter}
	if csr.Spec.Username != commonName {
		c.Requester = csr.Spec.Username
	}
	if csr.Spec.SignerName == certificatesv1.KubeletServingSignerName {
		c.Kind = Serving
	}
	return c, c.Kind == Serving || csr.Spec.SignerName == certificatesv1.KubeAPIServerClientKubeletSignerName
}

// irrelevant reports whether c belongs to a control plane, or has a name that no node can have.
func (r Record) irrelevant(c Certificate) bool {
	return slices.Contains(r.ControlPlanes, c.Name) || len(validation.IsDNS1123Subdomain(c.Name)) > 0
}
