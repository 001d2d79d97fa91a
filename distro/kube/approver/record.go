package approver

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"reflect"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/issued"
)

func (a *approver) record(c *cluster) issued.Record {
	return issued.Record{Client: a.client, Lifetime: cmp.Or(c.SigningDuration, issued.DefaultLifetime), ControlPlanes: c.ControlPlanes,
		DualStack: c.isDualStack()}
}

// beginRecord records the traces of certificates that no approver has recorded, before a new decision can erase them.
// It tries again until ctx ends.
func (a *approver) beginRecord(ctx context.Context) error {
	return wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		c, err := a.cluster(ctx)
		if err == nil {
			err = a.record(c).Begin(ctx)
		}
		if err != nil {
			klog.ErrorS(err, "earlier certificates are not recorded yet")
		}
		return err == nil || errors.Is(err, issued.ErrFull), nil // slipway then reads the traces itself
	})
}

// recordRequest records the certificate that csr asks for. It must succeed before csr is approved. c is what csr was judged by.
func (a *approver) recordRequest(ctx context.Context, c *cluster, csr *certificatesv1.CertificateSigningRequest, request *x509.CertificateRequest) error {
	record := a.record(c)
	lifetime := record.Lifetime
	if s := csr.Spec.ExpirationSeconds; s != nil {
		lifetime = min(lifetime, time.Duration(*s)*time.Second)
	}
	entry, _ := issued.Requested(csr, request.Subject.CommonName, time.Now().Add(lifetime)) // judge has checked the signer
	addresses, err := c.requestedAddresses(request.IPAddresses)
	if err != nil {
		return err
	}
	entries := []issued.Certificate{entry} // the record merges this one with the next
	for _, entry.Address = range addresses {
		entries = append(entries, entry)
	}
	if csr.Spec.Username == request.Subject.CommonName {
		err = record.Add(ctx, entries...)
	} else if err = record.AddJoining(ctx, entry); errors.Is(err, issued.ErrFull) {
		return refuse("%v", issued.ErrFull)
	}
	if err != nil {
		return err
	}
	// Slipway declares a control plane and then reads the record. The approver writes the record and then reads the declaration.
	// So at least one of them sees the other.
	now, err := a.cluster(ctx)
	if err == nil && !reflect.DeepEqual(now, c) {
		return errors.New("the cluster's declaration has changed meanwhile")
	}
	return err
}

// recordSigned records the real end of csr's certificate. The signer may have been late or have another lifetime than declared, and
// an administrator may have approved the request.
func (a *approver) recordSigned(ctx context.Context, csr *certificatesv1.CertificateSigningRequest) error {
	if len(issued.Record{}.Signed(csr)) == 0 { // not a kubelet's
		return nil
	}
	c, err := a.cluster(ctx)
	if err != nil {
		return err
	}
	record := a.record(c)
	return record.Add(ctx, record.Signed(csr)...)
}
