package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/applyconfigurations/coordination/v1"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/exit"
)

const statusName = "slipway-status"

// ErrUntested is the result of a check that can say nothing, neither good nor bad.
var ErrUntested = errors.New("not tested")

// CheckReadable returns nil if the API server is ready and can read an object. [Client.CheckReady] alone still succeeds just after
// the server has lost etcd.
func (c *Client) CheckReadable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	read := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		_, err := c.Typed.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
		read <- err
	}()
	if err := c.CheckReady(ctx); err != nil {
		return err
	}
	if err := <-read; !apierrors.IsNotFound(err) { // a new server creates the namespace a moment later
		return err
	}
	return nil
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
	if FailedWebhook(err) != "" {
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

// CheckServerName returns an error unless the API server's certificate is also valid for host, a name or an address.
func (c *Client) CheckServerName(ctx context.Context, host string) error {
	core := c.Typed.CoreV1().RESTClient().(*rest.RESTClient)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, core.Get().AbsPath("/version").URL().String(), nil)
	if err != nil {
		return err
	}
	answer, err := core.Client.Do(request)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUntested, err)
	}
	defer answer.Body.Close()
	if answer.TLS == nil {
		return ErrUntested
	}
	return answer.TLS.PeerCertificates[0].VerifyHostname(host)
}

var unreadableObject = regexp.MustCompile(`transform|decod|corrupt`)

// CheckSecretsReadable returns an error if the API server cannot decrypt or decode a stored Secret. One such Secret
// stops the server's cache of all. The request goes to that cache, and selects nothing.
func (c *Client) CheckSecretsReadable(ctx context.Context) error {
	err := c.Typed.CoreV1().RESTClient().Get().Resource("secrets").Param("resourceVersion", "0").
		Param("labelSelector", "none,!none").MaxRetries(0).Do(ctx).Error()
	if err != nil && !unreadableObject.MatchString(err.Error()) { // the cache may only be starting
		return fmt.Errorf("%w: %w", ErrUntested, err)
	}
	return err
}

// CheckStaticPodsRunning returns nil if the node's kubelet lists static pods and all of them are Running. It asks the kubelet
// through the API server's proxy, because mirror pods may show the state before a restart.
func (c *Client) CheckStaticPodsRunning(ctx context.Context, node string) error {
	text, err := c.Typed.CoreV1().RESTClient().Get().Resource("nodes").Name(node).SubResource("proxy").Suffix("pods").DoRaw(ctx)
	if err != nil {
		return err
	}
	var pods corev1.PodList
	if err := json.Unmarshal(text, &pods); err != nil {
		return fmt.Errorf("the kubelet's pods: %w", err)
	}
	return knowsStaticPods(pods.Items)
}

func knowsStaticPods(pods []corev1.Pod) error {
	known := false
	for _, p := range pods {
		if p.Annotations["kubernetes.io/config.source"] != "file" {
			continue
		}
		if p.Status.Phase != corev1.PodRunning {
			return fmt.Errorf("its kubelet has not looked after static pod %.100q yet", p.Name)
		}
		known = true
	}
	if !known {
		return errors.New("its kubelet has not read the static pods yet")
	}
	return nil
}

// CheckMirrorPod returns nil if the mirror pod of the node's static pod is Ready and has the annotation with that value,
// which shows that it runs the wanted manifest.
func (c *Client) CheckMirrorPod(ctx context.Context, name, node, annotation, value string) error {
	p, err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, name+"-"+node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("static pod %s: %w", name, err)
	}
	if p.Annotations[annotation] != value {
		return fmt.Errorf("static pod %s on %s is not restarted yet", name, node)
	}
	for _, cond := range p.Status.Conditions {
		if cond.Type == corev1.PodReady && cond.Status == corev1.ConditionTrue {
			return nil
		}
	}
	return fmt.Errorf("static pod %s on %s is not ready", name, node)
}

// CreateProbeService creates a temporary Service in kube-system with servers as its endpoints, and returns its cluster IP and
// port. It replaces an older one of that name. A node that can reach the address has a working kube-proxy. Delete the
// Service with [Client.DeleteProbeService].
func (c *Client) CreateProbeService(ctx context.Context, name string, port int32, servers ...netip.Addr) (address string, err error) {
	if len(servers) == 0 {
		return "", errors.New("a probe needs a server")
	}
	if err := c.DeleteProbeService(ctx, name); err != nil { // of a run that was cut off, which may be known already
		return "", err
	}
	service, err := c.Typed.CoreV1().Services(metav1.NamespaceSystem).Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: "probe", Port: port}}},
	}, metav1.CreateOptions{FieldManager: FieldManager})
	if err != nil {
		return "", fmt.Errorf("make the Service %s: %w", name, err)
	}
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Name:            name,
			Labels:          map[string]string{discoveryv1.LabelServiceName: name, discoveryv1.LabelManagedBy: FieldManager},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Service", Name: name, UID: service.UID}},
		},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: &service.Spec.Ports[0].Name, Port: &port}},
	}
	if servers[0].Is6() {
		slice.AddressType = discoveryv1.AddressTypeIPv6
	}
	for _, s := range servers {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{s.String()}})
	}
	if _, err := c.Typed.DiscoveryV1().EndpointSlices(metav1.NamespaceSystem).Create(ctx, slice, metav1.CreateOptions{FieldManager: FieldManager}); err != nil {
		return "", fmt.Errorf("put servers behind the Service %s: %w", name, err)
	}
	return net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(int(port))), nil
}

// DeleteProbeService deletes the Service and the EndpointSlice of [Client.CreateProbeService]. Missing ones are not an error.
func (c *Client) DeleteProbeService(ctx context.Context, name string) error {
	slices := c.Typed.DiscoveryV1().EndpointSlices(metav1.NamespaceSystem).Delete(ctx, name, metav1.DeleteOptions{})
	service := c.Typed.CoreV1().Services(metav1.NamespaceSystem).Delete(ctx, name, metav1.DeleteOptions{})
	var faults []error
	for _, err := range []error{slices, service} {
		if err != nil && !apierrors.IsNotFound(err) {
			faults = append(faults, err)
		}
	}
	if len(faults) > 0 {
		return fmt.Errorf("take away the Service %s: %w", name, errors.Join(faults...))
	}
	return nil
}
