package harness

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Kubeconfig writes the administrator's kubeconfig and returns its path.
func (c *Cluster) Kubeconfig() string {
	c.T.Helper()
	path := filepath.Join(c.Dir, "kubeconfig")
	c.Must("kubeconfig", "-f", filepath.Join(c.Dir, "cluster.hcl"), "--out", path)
	return path
}

// Config is the administrator's client configuration, with a short timeout.
func (c *Cluster) Config() *rest.Config {
	c.T.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	if err != nil {
		c.T.Fatal(err)
	}
	config.Timeout = 2 * time.Second
	config.QPS, config.Burst = 100, 100
	return config
}

// AllReady is nil when exactly these nodes are Ready and every pod of kube-system runs.
func AllReady(client kubernetes.Interface, nodes ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	list, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	ready := map[string]bool{}
	for _, n := range list.Items {
		for _, cond := range n.Status.Conditions {
			if cond.Type == corev1.NodeReady {
				ready[n.Name] = cond.Status == corev1.ConditionTrue
			}
		}
	}
	for _, name := range nodes {
		if !ready[name] {
			return fmt.Errorf("%s is not Ready", name)
		}
	}
	if len(ready) != len(nodes) {
		return fmt.Errorf("%d nodes, want %d", len(ready), len(nodes))
	}
	return podsRun(ctx, client)
}

func podsRun(ctx context.Context, client kubernetes.Interface) error {
	pods, err := client.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, p := range pods.Items {
		if p.Status.Phase != corev1.PodRunning {
			return fmt.Errorf("pod %s is %s", p.Name, p.Status.Phase)
		}
		for _, s := range p.Status.ContainerStatuses {
			if !s.Ready {
				return fmt.Errorf("container %s of pod %s is not ready on %s, after %d restarts: %v", s.Name, p.Name, p.Spec.NodeName, s.RestartCount, &s.State)
			}
		}
	}
	return nil
}
