package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/applyconfigurations/coordination/v1"
	"k8s.io/client-go/rest"
)

const statusName = "slipway-status"

// ErrUntested is the result of a check that can say nothing, neither good nor bad.
var ErrUntested = errors.New("not tested")

// CheckReadable returns nil if the API server is ready and can read an object. [Client.CheckReady] alone still succeeds just after
// the server has lost etcd.
func (c *Client) CheckReadable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.CheckReady(ctx); err != nil {
		return err
	}
	_, err := c.Typed.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	return err
}

// CheckWritable returns nil if the API server accepts a write. It renews the Lease kube-system/slipway-status, because
// a dry run would not reach etcd.
func (c *Client) CheckWritable(ctx context.Context) error {
	lease := coordination.Lease(statusName, metav1.NamespaceSystem).WithSpec(coordination.LeaseSpec().WithRenewTime(metav1.NowMicro()))
	_, err := c.Typed.CoordinationV1().Leases(metav1.NamespaceSystem).Apply(ctx, lease, metav1.ApplyOptions{FieldManager: FieldManager, Force: true})
	return err
}

// CheckPodAdmission returns an error if an admission webhook for pods fails or times out. It creates a pod in the
// namespace default as a dry run. A policy that rejects the pod is not an error.
func (c *Client) CheckPodAdmission(ctx context.Context) error {
	_, err := c.Typed.CoreV1().Pods(metav1.NamespaceDefault).Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: statusName},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "none", Image: "none:1", SecurityContext: &corev1.SecurityContext{
			// Pod Security comes before validating webhooks, and must let it pass.
			RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		}}}},
	}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no answer in time: %w", err)
	}
	if strings.Contains(fmt.Sprint(err), "failed calling webhook") {
		return err
	}
	return nil
}

// CheckKubelet returns nil if the API server can use the kubelet of the named node, as kubectl logs and exec do.
func (c *Client) CheckKubelet(ctx context.Context, node string) error {
	return c.getProxied(ctx, c.Typed.CoreV1().RESTClient().Get().Resource("nodes").Name(node).SubResource("proxy", "healthz").URL())
}

// getProxied returns nil if a request that the API server passes on succeeds. An untrusted server writes the answer, so
// getProxied follows no redirect and reads only the start.
func (c *Client) getProxied(ctx context.Context, at *url.URL) error {
	core := c.Typed.CoreV1().RESTClient().(*rest.RESTClient)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return err
	}
	client := *core.Client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, 4<<10))
	if err != nil || answer.StatusCode == http.StatusOK {
		return err
	}
	if refusal := new(apierrors.StatusError); json.Unmarshal(text, &refusal.ErrStatus) == nil && refusal.Error() != "" {
		return refusal
	}
	return fmt.Errorf("%s: %s", answer.Status, text)
}

var failedWebhook = regexp.MustCompile(`failed calling webhook "([^"]+)"`)

// FailedWebhook returns the name of the admission webhook that the API server failed to call, or "" if err names none.
// The API server gives that name only in its message. err must not be nil.
func FailedWebhook(err error) string {
	if match := failedWebhook.FindStringSubmatch(err.Error()); match != nil {
		return match[1]
	}
	return ""
}

// AcceptsHostPath reports whether the namespace accepts a pod that mounts the files of its machine. It creates one as a
// dry run. Any refusal by the API server counts as no.
func (c *Client) AcceptsHostPath(ctx context.Context, namespace string) (bool, error) {
	_, err := c.Typed.CoreV1().Pods(namespace).Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: statusName},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "none", Image: "none:1"}},
			Volumes:    []corev1.Volume{{Name: "host", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/"}}}},
		},
	}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if errors.As(err, new(*apierrors.StatusError)) {
		return false, nil
	}
	return err == nil, err
}
