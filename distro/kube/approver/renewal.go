package approver

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubernetes/pkg/apis/certificates"
)

// judgeRenewal decides about the next client certificate of a kubelet. Upstream would let whoever has a node's certificate renew it for ever,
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
