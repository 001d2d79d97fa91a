package kube

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// HostMount is the path at which a [OneShot] pod mounts the root file system of its machine.
const HostMount = "/host"

// OneShot describes a privileged pod in kube-system that runs one command once, as root on one node.
type OneShot struct {
	Name    string // of its pod
	Node    string
	Image   string // must be on the node already; it is never pulled
	Command []string
	Env     map[string]string // no secrets: anyone who can read pods sees it
}

// The errors of [Client.OneShotResult].
var (
	// ErrRunning means that the one-shot command has not ended yet.
	ErrRunning = errors.New("it has not ended")
	// ErrFailed means that the one-shot command has failed.
	ErrFailed = errors.New("failed")
	// ErrNotStarted means that the program could not be started, such as because it is missing. It wraps [ErrFailed].
	ErrNotStarted = fmt.Errorf("%w to start", ErrFailed)
)

// startError is the reason that containerd gives for a container whose program it could not start.
const startError = "StartError"

// StartOneShot creates the pod for o, after deleting an older pod of that name. It does not wait: poll
// [Client.OneShotResult].
func (c *Client) StartOneShot(ctx context.Context, o OneShot) error {
	pods := c.Typed.CoreV1().Pods(metav1.NamespaceSystem)
	if err := c.DeleteOneShot(ctx, o.Name); err != nil {
		return err
	}
	if _, err := pods.Create(ctx, o.pod(), metav1.CreateOptions{FieldManager: FieldManager}); err != nil {
		return fmt.Errorf("start pod %s: %w", o.Name, err)
	}
	return nil
}

// DeleteOneShot deletes the named one-shot pod without a grace period. A missing pod is not an error.
func (c *Client) DeleteOneShot(ctx context.Context, name string) error {
	err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Delete(ctx, name, metav1.DeleteOptions{
		GracePeriodSeconds: ptr.To(int64(0)),
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete pod %s: %w", name, err)
	}
	return nil
}

// OneShotResult returns the termination message of the named one-shot pod once it has succeeded. The error wraps
// [ErrRunning] until the command has ended, and [ErrFailed] if it failed.
func (c *Client) OneShotResult(ctx context.Context, name string) (said string, err error) {
	p, err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("pod %s: %w", name, err)
	}
	why := string(p.Status.Phase)
	for _, s := range p.Status.ContainerStatuses {
		switch t := s.State.Terminated; {
		case t != nil && t.ExitCode == 0:
			return t.Message, nil
		case t != nil && t.Reason == startError:
			return "", fmt.Errorf("pod %s %w: %s", name, ErrNotStarted, t.Message)
		case t != nil:
			return "", fmt.Errorf("pod %s %w: %s %s", name, ErrFailed, t.Reason, t.Message)
		case s.State.Waiting != nil:
			why = s.State.Waiting.Reason + " " + s.State.Waiting.Message
		}
	}
	if p.Status.Phase == corev1.PodFailed {
		return "", fmt.Errorf("pod %s %w: %s %s", name, ErrFailed, p.Status.Reason, p.Status.Message)
	}
	return "", fmt.Errorf("pod %s on %s: %w: %s", name, p.Spec.NodeName, ErrRunning, why)
}

func (o OneShot) pod() *corev1.Pod {
	container := corev1.Container{
		Name: "once", Image: o.Image, ImagePullPolicy: corev1.PullNever, Command: o.Command,
		SecurityContext:          &corev1.SecurityContext{Privileged: ptr.To(true), RunAsUser: ptr.To(int64(0))},
		VolumeMounts:             []corev1.VolumeMount{{Name: "host", MountPath: HostMount}},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	for k, v := range o.Env {
		container.Env = append(container.Env, corev1.EnvVar{Name: k, Value: v})
	}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: o.Name, Namespace: metav1.NamespaceSystem,
			Labels: map[string]string{"app.kubernetes.io/managed-by": FieldManager}},
		Spec: corev1.PodSpec{
			NodeName: o.Node, HostPID: true, HostNetwork: true, RestartPolicy: corev1.RestartPolicyNever,
			PriorityClassName: "system-node-critical", AutomountServiceAccountToken: ptr.To(false),
			ActiveDeadlineSeconds: ptr.To(int64(300)),
			Tolerations:           []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			Containers:            []corev1.Container{container},
			Volumes:               []corev1.Volume{{Name: "host", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/"}}}},
		},
	}
}
