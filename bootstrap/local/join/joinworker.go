package join

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// joinWorker installs m as a worker and waits until its Node is Ready. All checks come before the first change.
func joinWorker(
	ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface, found *kube.Discovery,
) error {
	if err := f.OpenBundle(); err != nil {
		return err
	}
	if err := inspect(ctx, f, m, client); err != nil {
		return err
	}
	expired := m.HasExpiredCertificate()
	err := f.RunStage("certificate", func(sink event.Sink) error {
		if err := claim(ctx, m, sink); err != nil {
			return err
		}
		if err := declaration.SaveLocal(f); err != nil { // reset needs it, however far this gets
			return err
		}
		if err := ensureClientCertificate(ctx, f, client, m.Node.Name); err != nil {
			return err
		}
		return guardNotRevoked(ctx, m)
	})
	if err != nil {
		return err
	}
	if expired {
		kubelet, err := m.KubeletClient()
		if err != nil {
			return err
		}
		if err := kubelet.DeleteOrphanedPods(ctx, m.Node.Name); err != nil {
			return err
		}
	}
	if err := install.SendBlobs(ctx, f, f.Machines); err != nil {
		return err
	}
	if err := install.Converge(ctx, f, f.Machines); err != nil {
		return err
	}
	if expired {
		if err := fleet.RestartKubelets(ctx, f, f.Machines, "its certificate had expired"); err != nil {
			return err
		}
	}
	err = f.RunStage("ready", func(sink event.Sink) error {
		ready, cancel := f.WithTimeout(ctx)
		defer cancel()
		err := wait.Wait(ready, sink, install.JoinedCondition(f, m.Node.Name, func(ctx context.Context) error {
			return nodeReady(ctx, f, found.Server, m.Node.Name)
		}))
		if err != nil {
			return err
		}
		return renewClientCertificate(ctx, f, m)
	})
	if err != nil {
		return err
	}
	kubelet, err := m.KubeletClient()
	if err != nil {
		return err
	}
	return connectivity.WaitJoined(ctx, f, kubelet, m.Node.Name)
}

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
