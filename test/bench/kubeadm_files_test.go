//go:build bench

package bench

import (
	"bytes"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/test/harness"
)

// kubeadmPort is the balancer's: kubeadm's API servers listen on all addresses of their machine, so
// that 6443 is taken on the shared one too. Upstream's guide to HA clusters moves it in the same way.
const kubeadmPort = 8443

const kubeadmSysctls = `net.ipv4.ip_nonlocal_bind = 1
net.ipv4.ip_forward = 1
net.bridge.bridge-nf-call-iptables = 1
`

// forKubeadm fits a file of slipway's to kubeadm's cluster: the balancer has another port, and no priority for CPU.
func (k *kubeadmSide) forKubeadm(content []byte) []byte {
	shared := k.c.Net + ".100:"
	content = bytes.ReplaceAll(content, []byte(components.InputsAnnotation), []byte("example.com/inputs"))
	return bytes.ReplaceAll(content, []byte(shared+"6443"), fmt.Append(nil, shared, kubeadmPort))
}

// configure fixes what kubeadm is told here: the endpoint at the balancer's port, the rest as slipway's machines have it.
func (k *kubeadmSide) configure() {
	k.config = harness.NewKubeadmConfig(k.Version, fmt.Sprintf("%s.100:%d", k.c.Net, kubeadmPort))
	if bytes.Contains(k.files["cp-1"]["/etc/containerd/config.toml"], []byte("SystemdCgroup = true")) {
		k.config.Driver = "systemd"
	}
}

// addons are the pod network and metrics-server as slipway applies them. kubeadm brings its own CoreDNS
// and kube-proxy. Its kubelets sign their serving certificates themselves, so metrics-server is told
// not to check them, as is usual there.
func (k *kubeadmSide) addons() (string, error) {
	declared, diags := config.Load(filepath.Join(k.c.Dir, "cluster.hcl"), config.LoadOptions{})
	if diags.HasErrors() {
		return "", diags
	}
	if declared.LoadBalancer.Kind == config.VIP {
		declared.Endpoint = netip.AddrPortFrom(declared.Endpoint.Addr(), kubeadmPort)
	}
	payload := components.Payload{Images: map[string]node.Image{}}
	for _, i := range k.Bundle.Manifest().Images {
		payload.Images[i.Name] = *i.Resource().Image
	}
	objects, err := (&components.Input{Cluster: declared, Payload: payload}).Objects()
	if err != nil {
		return "", err
	}
	var out strings.Builder
	for _, o := range objects {
		if !strings.Contains(o.GetName(), "slipway-network") && !strings.Contains(o.GetName(), "metrics") {
			continue
		}
		if err := fitMetricsServer(o); err != nil {
			return "", err
		}
		text, err := yaml.Marshal(o.Object)
		if err != nil {
			return "", err
		}
		out.WriteString("---\n" + string(text))
	}
	return out.String(), nil
}

// fitMetricsServer changes an object of metrics-server for a cluster whose CA has not signed its certificate.
func fitMetricsServer(o *unstructured.Unstructured) error {
	switch o.GetKind() {
	case "Deployment":
		return trustKubelets(o)
	case "Secret":
		certificate, key, err := cert.GenerateSelfSignedCertKey("metrics-server", nil, nil)
		o.Object["data"] = map[string]any{corev1.TLSCertKey: certificate, corev1.TLSPrivateKeyKey: key}
		return err
	case "APIService":
		unstructured.RemoveNestedField(o.Object, "spec", "caBundle")
		return unstructured.SetNestedField(o.Object, true, "spec", "insecureSkipTLSVerify")
	}
	return nil
}

func trustKubelets(deployment *unstructured.Unstructured) error {
	containers, found, err := unstructured.NestedSlice(deployment.Object, "spec", "template", "spec", "containers")
	if err != nil {
		return fmt.Errorf("containers of %s: %w", deployment.GetName(), err)
	}
	if !found {
		return fmt.Errorf("%s has no containers", deployment.GetName())
	}
	container := containers[0].(map[string]any)
	command, _, err := unstructured.NestedStringSlice(container, "command")
	if err != nil {
		return err
	}
	command = slices.DeleteFunc(command, func(arg string) bool { return strings.HasPrefix(arg, "--kubelet-certificate-authority") })
	if err := unstructured.SetNestedStringSlice(container, append(command, "--kubelet-insecure-tls"), "command"); err != nil {
		return err
	}
	return unstructured.SetNestedSlice(deployment.Object, containers, "spec", "template", "spec", "containers")
}
