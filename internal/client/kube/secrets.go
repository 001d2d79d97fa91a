package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
	bootstraputil "k8s.io/cluster-bootstrap/token/util"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// secrets is the resource of Secrets.
var secrets = corev1.SchemeGroupVersion.WithResource("secrets")

// RewriteSecrets sends an empty patch for every Secret. The API server then stores each one that it would encrypt
// with another key now, and leaves the others alone. A Secret that fails does not keep the others from their turn. No
// data of a Secret is transferred. sink gets the progress.
func (c *Client) RewriteSecrets(ctx context.Context, sink event.Sink) error {
	var names []types.NamespacedName // first all names: the server keeps a list open for only five minutes
	if err := (Store{Client: c}).EachMetadata(ctx, secrets, "", func(s metav1.Object) {
		names = append(names, types.NamespacedName{Namespace: s.GetNamespace(), Name: s.GetName()})
	}); err != nil {
		return err
	}
	return c.RewriteNamedSecrets(ctx, names, event.Counter(sink, "Secrets", int64(len(names))))
}

// parallelRewrites lets etcd commit many writes with one sync, and leaves the API server room for others.
const parallelRewrites = 32

// RewriteNamedSecrets is like [Client.RewriteSecrets] for the named ones. A missing one is no error. It calls
// count for each that has had its turn.
func (c *Client) RewriteNamedSecrets(ctx context.Context, names []types.NamespacedName, count func()) error {
	failures := make([]error, len(names))
	var group errgroup.Group
	group.SetLimit(parallelRewrites)
	for i, n := range names {
		group.Go(func() error {
			defer exit.OnPanic()
			_, err := c.metadata.Resource(secrets).Namespace(n.Namespace).Patch(ctx, n.Name, types.MergePatchType, []byte("{}"), metav1.PatchOptions{})
			if err != nil && !apierrors.IsNotFound(err) {
				failures[i] = fmt.Errorf("the Secret %s: %w", n, err)
			}
			count()
			return ctx.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil }); len(failures) > 0 {
		return fmt.Errorf("%d of %d Secrets could not be written, such as %w", len(failures), len(names), failures[0])
	}
	return nil
}

// expiresAnnotation holds the time after which a Secret must not be used, even if it is not deleted yet.
const expiresAnnotation = "slipway.dev/expires"

// WriteExpiringSecret creates or replaces a Secret in kube-system that Kubernetes deletes at the time expires. Joining control
// planes get their certificates this way. As in kubeadm, a bootstrap token without any usage owns the Secret, and takes
// it along when it expires.
func (c *Client) WriteExpiringSecret(ctx context.Context, name string, data map[string][]byte, expires time.Time) error {
	owner, err := c.createOwnerToken(ctx, name, expires)
	if err != nil {
		return err
	}
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Namespace: metav1.NamespaceSystem,
			Annotations:     map[string]string{expiresAnnotation: expires.UTC().Format(time.RFC3339)},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Secret", Name: owner.Name, UID: owner.UID}},
		},
		Data: data,
	}
	secrets := c.Typed.CoreV1().Secrets(metav1.NamespaceSystem)
	_, err = secrets.Create(ctx, secret, metav1.CreateOptions{FieldManager: FieldManager})
	if apierrors.IsAlreadyExists(err) {
		_, err = secrets.Update(ctx, secret, metav1.UpdateOptions{FieldManager: FieldManager})
	}
	if err != nil {
		return fmt.Errorf("keep the Secret %s: %w", name, err)
	}
	return nil
}

// createOwnerToken creates a bootstrap token that grants nothing and only expires.
func (c *Client) createOwnerToken(ctx context.Context, what string, expires time.Time) (*corev1.Secret, error) {
	token, err := bootstraputil.GenerateBootstrapToken()
	if err != nil {
		return nil, err
	}
	id, secret, _ := strings.Cut(token, ".")
	owner, err := c.Typed.CoreV1().Secrets(metav1.NamespaceSystem).Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: bootstraputil.BootstrapTokenSecretName(id), Namespace: metav1.NamespaceSystem},
		Type:       corev1.SecretTypeBootstrapToken,
		StringData: map[string]string{
			bootstrapapi.BootstrapTokenIDKey:          id,
			bootstrapapi.BootstrapTokenSecretKey:      secret,
			bootstrapapi.BootstrapTokenDescriptionKey: "lets nobody in; the Secret " + what + " goes when it expires",
			bootstrapapi.BootstrapTokenExpirationKey:  expires.UTC().Format(time.RFC3339),
		},
	}, metav1.CreateOptions{FieldManager: FieldManager})
	if err != nil {
		return nil, fmt.Errorf("create token %s: %w", id, err)
	}
	return owner, nil
}

const newCertificateKey = "on a control plane, `slipway token create --print-join-command --control-plane` prints a command that is good for two hours"

// WrongKey is a certificate key that does not open what was handed over.
func WrongKey(why string) error { return exit.New(exit.Input, why, newCertificateKey) }

// ReadExpiringSecret returns the data that [Client.WriteExpiringSecret] stored under name. It fails with a remedy if the Secret is
// missing, or has expired by now.
func ReadExpiringSecret(ctx context.Context, client kubernetes.Interface, name string, now time.Time) (map[string][]byte, error) {
	secret, err := client.CoreV1().Secrets(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err): // before the first handover nobody may ask
		return nil, WrongKey("the cluster has no certificates to hand over: they are kept for two hours after they were offered")
	case err != nil:
		return nil, fmt.Errorf("read the cluster's certificates: %w", err)
	}
	expires, err := time.Parse(time.RFC3339, secret.Annotations[expiresAnnotation])
	if err != nil {
		return nil, fmt.Errorf("the Secret %s does not say until when it is good: %w", name, err)
	}
	if now.After(expires) {
		return nil, WrongKey("the certificate key has expired, " + now.Sub(expires).Round(time.Second).String() + " ago")
	}
	return secret.Data, nil
}

// MetadataOnly is the Accept header that asks for a list with only the metadata of its objects. The server still reads
// and decodes each object.
const MetadataOnly = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"

// ListSecretMetadata returns the metadata of the Secrets in namespace that match the label selector. Their data is not
// transferred.
func (c *Client) ListSecretMetadata(ctx context.Context, namespace, selector string) ([]metav1.PartialObjectMetadata, error) {
	text, err := c.Typed.CoreV1().RESTClient().Get().Namespace(namespace).Resource("secrets").Param("labelSelector", selector).
		SetHeader("Accept", MetadataOnly).DoRaw(ctx)
	if err != nil {
		return nil, err
	}
	var list metav1.PartialObjectMetadataList
	err = json.Unmarshal(text, &list)
	return list.Items, err
}
