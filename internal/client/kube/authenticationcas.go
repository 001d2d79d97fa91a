package kube

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	certutil "k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/retry"
)

// authenticationConfigMap tells aggregated API servers, in kube-system, which CAs sign clients and front proxies. API
// servers add their CAs to it, and remove only expired ones.
// https://github.com/kubernetes/kubernetes/tree/v1.36.3/pkg/controlplane/controller/clusterauthenticationtrust
const authenticationConfigMap = "extension-apiserver-authentication"

// DropAuthenticationCAs removes the CAs for which drop returns true from the ConfigMap that aggregated API servers read.
// An API server that still trusts such a CA adds it again. It writes nothing if there is no such CA.
func (c *Client) DropAuthenticationCAs(ctx context.Context, drop func(*x509.Certificate) bool) error {
	configMaps := c.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		cm, err := configMaps.Get(ctx, authenticationConfigMap, metav1.GetOptions{})
		if err != nil {
			return err
		}
		changed := false
		for _, key := range []string{"client-ca-file", "requestheader-client-ca-file"} {
			if cm.Data[key] == "" {
				continue
			}
			all, err := certutil.ParseCertsPEM([]byte(cm.Data[key]))
			if err != nil { // somebody has damaged it, and the API servers write their CAs again
				cm.Data[key], changed = "", true
				continue
			}
			if kept := slices.DeleteFunc(slices.Clone(all), drop); len(kept) < len(all) {
				text, err := certutil.EncodeCertificates(kept...)
				if err != nil {
					return err
				}
				cm.Data[key], changed = string(text), true
			}
		}
		if changed {
			_, err = configMaps.Update(ctx, cm, metav1.UpdateOptions{})
		}
		return err
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("remove CAs from the ConfigMap kube-system/%s: %w", authenticationConfigMap, err)
	}
	return nil
}
