package join

import (
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// workerSteps checks m, and returns the steps that make it a worker. They take no lock, which neither the token nor a
// kubelet may write. client has the token, and server is the URL of the API.
func workerSteps(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface, server string) ([]plan.Step, error) {
	if err := f.OpenBundle(); err != nil {
		return nil, err
	}
	if err := inspect(ctx, f, m, client); err != nil {
		return nil, err
	}
	name, expired := m.Node.Name, m.HasExpiredCertificate()
	asKubelet := func(do func(context.Context, *kube.Client) error) func(context.Context) error {
		return func(ctx context.Context) error {
			kubelet, err := m.KubeletClient()
			if err != nil {
				return err
			}
			return do(ctx, kubelet)
		}
	}
	return step.Unlocked(slices.Concat(
		step.Stage(f, "certificate", "the token gets the kubelet its certificate", func(ctx context.Context, sink event.Sink) error {
			if err := claim(ctx, m, sink); err != nil {
				return err
			}
			if err := declaration.SaveLocal(f); err != nil { // reset needs it, however far this gets
				return err
			}
			if err := ensureClientCertificate(ctx, f, client, name); err != nil {
				return err
			}
			return guardNotRevoked(ctx, m)
		}, name),
		step.If(expired, step.New("pods", "pods that the cluster has given up are deleted",
			asKubelet(func(ctx context.Context, kubelet *kube.Client) error { return kubelet.DeleteOrphanedPods(ctx, name) }))),
		step.New("install", "programs and images are installed, and the kubelet starts", func(ctx context.Context) error {
			if err := install.SendBlobs(ctx, f, f.Machines); err != nil {
				return err
			}
			if err := install.Converge(ctx, f, f.Machines); err != nil || !expired {
				return err
			}
			return fleet.RestartKubelets(ctx, f, f.Machines, "its certificate had expired")
		}, name),
		step.Stage(f, "ready", "its Node becomes Ready", func(ctx context.Context, sink event.Sink) error {
			ready, cancel := f.WithTimeout(ctx)
			defer cancel()
			isReady := func(ctx context.Context) error { return nodeReady(ctx, f, server, name) }
			if err := wait.Wait(ready, sink, install.JoinedCondition(f, name, isReady)); err != nil {
				return err
			}
			return renewClientCertificate(ctx, f, m)
		}, name),
		step.New("test", testsNetwork,
			asKubelet(func(ctx context.Context, kubelet *kube.Client) error {
				return connectivity.WaitJoined(ctx, f, kubelet, name)
			})),
	)), nil
}

// testsNetwork describes the last step of a join.
const testsNetwork = "DNS, Services and the paths to other nodes are tried"

// nodeReady returns nil if the named Node is Ready. It uses the kubelet's certificate, which may read its own Node.
func nodeReady(ctx context.Context, f *fleet.Fleet, server, name string) error {
	client, err := f.KubeletClientAt(server)
	if err != nil {
		return err
	}
	n, err := client.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if why := kube.NotReadyReason(n); why != "" {
		return errors.New(why)
	}
	return nil
}

// withWorker adds n to c as its last node, and returns the completed cluster. It refuses a name or an address in use.
func withWorker(c *config.Cluster, n config.Node) (*config.Cluster, error) {
	for _, other := range c.Nodes {
		if other.Address == n.Address {
			return nil, addressTaken(n, other)
		}
		if other.Name == n.Name {
			return nil, nameTaken(n.Name)
		}
	}
	c.Nodes = append(c.Nodes, n)
	return declaration.Complete(c)
}
