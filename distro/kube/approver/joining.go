package approver

import (
	"context"
	"fmt"
	"strings"

	certificatesv1 "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubernetes/pkg/apis/certificates"
)

// firstLifetime is how long the certificate lasts, in seconds, that a token gives. Only a node that is registered can renew it.
const firstLifetime = 3600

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
	// Asked of the API server, not of the cache: the Node may have been registered a moment ago.
	_, err = a.client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		return "", refuse("there is a Node %s already. Join under another name; or, if that machine is gone or has lost its certificate: kubectl delete node %s, then join again", name, name)
	}
	if !apierrors.IsNotFound(err) {
		return "", fmt.Errorf("ask whether there is a Node %s: %w", name, err)
	}
	if _, declared := cluster.Addresses[name]; declared { // its Node is not there yet, or was deleted
		return "", refuse("%s is in the cluster's file: slipway apply makes it, without a token", name)
	}
	if err := a.recordRequest(ctx, cluster, csr, request); err != nil {
		return "", err
	}
	if err := a.forgetAddress(ctx, name); err != nil {
		return "", err
	}
	return "No Node has this name, and no control plane.", nil
}
