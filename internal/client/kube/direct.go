package kube

import (
	"net/http"
	"net/url"

	"k8s.io/client-go/rest"
)

// Direct returns a copy of config that ignores HTTPS_PROXY and its like. Such a proxy leads to the internet, and the
// cluster is not there. A proxy that config names itself, as from a kubeconfig's proxy-url, stays.
func Direct(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	if config.Proxy == nil {
		config.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	}
	return config
}
