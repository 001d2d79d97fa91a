package fleet

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// KubeletClient returns an API client with the certificate of the local kubelet. m must be the machine that this
// process runs on. The error is [fs.ErrNotExist] if the kubelet has no certificate yet.
func (m *Machine) KubeletClient() (*kube.Client, error) {
	pair, err := os.ReadFile(components.KubeletClientCurrent)
	if err != nil {
		return nil, err
	}
	server, err := m.kubeletServer(layout.KubeletConf)
	if err != nil {
		return nil, err
	}
	return kube.Connect(kube.Access{Server: server, CA: m.fleet.Certs.TrustBundle(pki.KubernetesCA), Cert: pair, Key: pair})
}

// kubeletServer returns the URL at which the local kubelet reaches the API. A machine that apply has made has no
// cluster file, so the URL comes from the kubelet's kubeconfig at path.
func (m *Machine) kubeletServer(path string) (string, error) {
	if len(m.fleet.Cluster.Nodes) > 0 {
		return m.fleet.input().ServerURL(m.Node), nil
	}
	kubeconfig, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return "", err
	}
	current := kubeconfig.Contexts[kubeconfig.CurrentContext]
	if current == nil || kubeconfig.Clusters[current.Cluster] == nil {
		return "", fmt.Errorf("%s names no API server", path)
	}
	return kubeconfig.Clusters[current.Cluster].Server, nil
}

// UseKubeletCredentials sets f.Certs and f.KubeletAPI from the files of m, the worker that this process runs on. It
// refuses a worker whose kubelet certificates slipway apply manages.
func (f *Fleet) UseKubeletCredentials(ctx context.Context, m *Machine) error {
	const caPath = layout.PKI + "/ca.crt"
	files, err := ReadFiles(ctx, m, []string{caPath, node.InventoryFile})
	if err != nil {
		return err
	}
	// An apply enters the certificate into the inventory.
	if bytes.Contains(files[node.InventoryFile], []byte(components.KubeletClientCurrent)) {
		return exit.New(exit.Input, "slipway apply looks after this machine, which joined by itself before",
			`write kubernetes = "…" into the cluster's file and apply it`)
	}
	if f.Certs, err = pki.FromCACertificate(files[caPath]); err != nil {
		return err
	}
	if err := m.ReadOwner(ctx); err != nil {
		return err
	}
	if err := f.Certs.SetOrDeriveClusterID(m.Facts.Cluster); err != nil {
		return err
	}
	if f.KubeletAPI, err = m.KubeletClient(); err != nil {
		return fmt.Errorf("use the rights of this machine's kubelet: %w", err)
	}
	return nil
}
