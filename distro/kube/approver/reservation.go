package approver

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/issued"
)

// reserveName keeps name for the machine that has made csr, until its Node has taken over or its certificate has ended.
func (a *approver) reserveName(ctx context.Context, csr *certificatesv1.CertificateSigningRequest, name string) error {
	holder := "request " + csr.Name
	if address, err := netip.ParseAddr(csr.Annotations[issued.AddressAnnotation]); err == nil {
		holder = address.WithZone("").String()
	}
	return a.editMap(ctx, issued.ReservationMap, func(reserved map[string]string) error {
		// A reservation is released only after its Node exists. So in this order, one of the two is seen.
		if err := a.judgeUnregistered(ctx, name); err != nil {
			return err
		}
		if err := issued.Reserve(reserved, name, holder, time.Now()); err != nil {
			return refuse("%v", err)
		}
		return nil
	})
}

// releaseName ends the reservation of a name that has a Node. The name is free as soon as that Node is deleted.
func (a *approver) releaseName(ctx context.Context, name string) error {
	err := a.editMap(ctx, issued.ReservationMap, func(reserved map[string]string) error {
		delete(reserved, name)
		return nil
	})
	if apierrors.IsNotFound(err) { // nothing is reserved
		return nil
	}
	return err
}

// judgeUnregistered refuses a name that a Node has.
func (a *approver) judgeUnregistered(ctx context.Context, name string) error {
	// Asked of the API server, not of the cache: the Node may have been registered a moment ago.
	_, err := a.client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		return refuse("there is a Node %s already. Join under another name; or, if that machine is gone or has lost its certificate: slipway kubectl delete node %s, then join again", name, name)
	}
	if !apierrors.IsNotFound(err) {
		return fmt.Errorf("ask whether there is a Node %s: %w", name, err)
	}
	return nil
}
