package kubeconfig

import (
	"cmp"
	"net/url"
	"os"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
)

// noProxy returns the environment variables with which a program reaches the servers of a kubeconfig file directly. It
// still uses the operator's proxy for all else, such as the download of a chart.
func noProxy(kubeconfig string) []string {
	config, err := clientcmd.LoadFromFile(kubeconfig)
	if err != nil {
		return nil // the program reports that
	}
	hosts := cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))
	if hosts == "*" { // curl knows it only alone
		return nil
	}
	for _, cluster := range config.Clusters {
		if server, err := url.Parse(cluster.Server); err == nil {
			hosts = strings.TrimPrefix(hosts+","+server.Hostname(), ",")
		}
	}
	return []string{"NO_PROXY=" + hosts, "no_proxy=" + hosts}
}
