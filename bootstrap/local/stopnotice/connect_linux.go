package stopnotice

import (
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// pingTimeout is how long a server may be silent before it is pinged, and then again before it counts as dead. Both
// together are shorter than the boot of a control plane.
const pingTimeout = 4 * time.Second

// connect returns a client of the ConfigMaps of kube-system. If url is empty, the kubeconfig names the server. Each request
// connects anew, as an address may lead elsewhere by now.
func connect(url, kubeconfig string) (corev1client.ConfigMapInterface, error) {
	config, err := clientcmd.BuildConfigFromFlags(url, kubeconfig)
	if err != nil {
		return nil, err
	}
	credentials, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	client, err := corev1client.NewForConfigAndClient(config, &http.Client{Transport: &http.Transport{
		TLSClientConfig: credentials, TLSHandshakeTimeout: pingTimeout, DisableKeepAlives: true,
		ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: pingTimeout, PingTimeout: pingTimeout},
	}})
	if err != nil {
		return nil, err
	}
	return client.ConfigMaps(metav1.NamespaceSystem), nil
}
