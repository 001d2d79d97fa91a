package policy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
)

const (
	admitTimeout = 20 * time.Second // then the pod gets an event, and the kubelet tries again
	admitPoll    = 500 * time.Millisecond
)

// request and answer are what the CNI plugin (distro/cni/network) and the enforcer say to each other, once per connection, as JSON.
type (
	request struct {
		Pod    identity
		Result cniResult
	}
	answer struct {
		Error string // empty: the pod's rules are in the kernel
	}
)

// listen opens the socket for root alone: whoever can ask can give a pod another identity.
func listen(socket string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		return nil, err
	}
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return net.Listen("unix", socket)
}

// serve answers the CNI plugin until the listener is closed.
func (e *Enforcer) serve(ctx context.Context, listener net.Listener) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return fmt.Errorf("wait for new pods: %w", err)
		}
		go func() {
			defer conn.Close()
			var asked request
			var told answer
			err := json.NewDecoder(conn).Decode(&asked)
			if err == nil {
				err = e.admit(ctx, asked)
			}
			if err != nil {
				told.Error = err.Error()
			}
			if err := errors.Join(err, json.NewEncoder(conn).Encode(told)); err != nil {
				klog.Warningf("the pod %s/%s cannot start yet: %v", asked.Pod.Namespace, asked.Pod.Name, err)
			}
		}()
	}
}

// admit is nil once the kernel has a new pod's rules, by every policy that was created before the pod.
func (e *Enforcer) admit(ctx context.Context, asked request) error {
	a, err := asked.Result.attachment(asked.Pod)
	if err != nil {
		return err
	}
	var last error
	err = wait.PollUntilContextTimeout(ctx, admitPoll, admitTimeout, true, func(ctx context.Context) (bool, error) {
		if e.options.PodRange() == nil {
			last = errors.New("the node's pod range is not known yet")
		} else {
			last = e.lookUp(ctx, a)
		}
		return last == nil, nil
	})
	if err != nil {
		return cmp.Or(last, err)
	}
	// A Node that was deleted comes back with another range, and the CNI configuration may still have the old one.
	pods := *e.options.PodRange()
	if slices.ContainsFunc(a.addresses, func(ip netip.Addr) bool { return ip.Is4() == pods.Addr().Is4() && !pods.Contains(ip) }) {
		return fmt.Errorf("its addresses %v are not in the node's pod range %s", a.addresses, pods)
	}
	e.intact() // if not, the sync writes all rules again
	if err := e.sync(ctx, a); err != nil {
		return err
	}
	return e.forgetConnections(a)
}

// forgetConnections closes all connections of a new pod's addresses. They are those of an earlier pod, and would bypass the rules.
// It compares them with no policy, so large policies do not slow it down.
func (e *Enforcer) forgetConnections(a *attachment) error {
	if len(e.cluster.policies.GetStore().ListKeys()) == 0 {
		return nil
	}
	e.forgetting.Lock()
	defer e.forgetting.Unlock()
	err := closeConnections(a.addresses, func(c connection) bool {
		return slices.Contains(a.addresses, c.from) || slices.Contains(a.addresses, c.to.Addr())
	})
	if err != nil {
		return fmt.Errorf("close the old connections of %v: %w", a.addresses, err)
	}
	return nil
}

// lookUp asks the API itself for the pod of a, since the copy may not have it yet.
func (e *Enforcer) lookUp(ctx context.Context, a *attachment) error {
	if err := e.cluster.current(ctx, a.Namespace); err != nil {
		return err
	}
	pod, err := e.cluster.client.CoreV1().Pods(a.Namespace).Get(ctx, a.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil // it was deleted meanwhile, or it is a static pod whose mirror comes later
	}
	if err != nil {
		return err
	}
	if pod = trimmed(pod); identityOf(pod) == a.identity {
		a.pod = pod
	}
	return nil
}
