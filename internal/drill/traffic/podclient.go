package traffic

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/drill/report"
)

// podAccount is the service account of a [PodClient].
const podAccount = "pod"

// PodClient reads from the API as a pod with an older client library does: it has a service account's token, and never
// reads the CA again.
type PodClient struct {
	client *oneShotClient
	token  atomic.Pointer[string]
}

// NewPodClient creates a service account in [Namespace] that may read ConfigMaps, and returns a client with its token.
// The client does not use the certificate of a.
func NewPodClient(ctx context.Context, admin kubernetes.Interface, a Access) (*PodClient, error) {
	meta, create := metav1.ObjectMeta{Name: podAccount, Namespace: Namespace, Labels: marks()}, metav1.CreateOptions{}
	_, accountErr := admin.CoreV1().ServiceAccounts(Namespace).Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta}, create)
	_, roleErr := admin.RbacV1().Roles(Namespace).Create(ctx, &rbacv1.Role{ObjectMeta: meta,
		Rules: []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"get"}}},
	}, create)
	_, bindingErr := admin.RbacV1().RoleBindings(Namespace).Create(ctx, &rbacv1.RoleBinding{ObjectMeta: meta,
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: podAccount},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: podAccount, Namespace: Namespace}},
	}, create)
	if err := errors.Join(accountErr, roleErr, bindingErr); err != nil {
		return nil, fmt.Errorf("create the service account %s/%s: %w", Namespace, podAccount, err)
	}
	a.Cert, a.Key = nil, nil
	client, err := newOneShotClient(a)
	if err != nil {
		return nil, err
	}
	p := &PodClient{client: client}
	return p, p.RenewToken(ctx, admin)
}

// RenewToken replaces the token, as a kubelet does. It may be called while [PodClient.Run] runs.
func (p *PodClient) RenewToken(ctx context.Context, admin kubernetes.Interface) error {
	got, err := admin.CoreV1().ServiceAccounts(Namespace).CreateToken(ctx, podAccount, &authenticationv1.TokenRequest{
		Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: ptr.To(int64(24 * time.Hour / time.Second))},
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("get a token of %s/%s: %w", Namespace, podAccount, err)
	}
	p.token.Store(&got.Status.Token)
	return nil
}

// Token returns the token in use.
func (p *PodClient) Token() string { return *p.token.Load() }

// Read sends one request.
func (p *PodClient) Read(ctx context.Context) error {
	return p.client.api.Get().Namespace(Namespace).Resource("configmaps").Name(canary).
		SetHeader("Authorization", "Bearer "+p.Token()).MaxRetries(0).Do(ctx).Error()
}

// Run sends rate requests per second until ctx ends, and records them in rec.
func (p *PodClient) Run(ctx context.Context, rec *report.Recorder, rate float64) {
	pace(ctx, rate, 0, rec, func(_ int, due time.Time) {
		rec.Add(attempt(ctx, rec, report.Sample{Kind: report.PodRead}, due,
			func(ctx context.Context, _ bool) error { return p.Read(ctx) }))
	})
}
