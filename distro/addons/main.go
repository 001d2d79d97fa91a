// Command addons is CoreDNS, metrics-server, the provisioner of local volumes and MetalLB in one file. The name by which it is called (a symlink) selects
// one; without a known name it is CoreDNS. All are mostly Kubernetes' client, so one file is much smaller than several.
package main

import (
	"os"
	"path/filepath"

	"github.com/coredns/coredns/coremain"
	upstream "go.universe.tf/metallb/slipway"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/component-base/logs"
	"sigs.k8s.io/metrics-server/cmd/metrics-server/app"
)

func main() {
	switch filepath.Base(os.Args[0]) {
	case "metrics-server":
		os.Exit(metricsServer())
	case "local-path-provisioner":
		upstream.Run("github.com/rancher/local-path-provisioner")
	case "local-path-helper":
		os.Exit(volumeHelper(os.Args[1:]))
	case "metallb-controller":
		upstream.Run("go.universe.tf/metallb/controller")
	case "metallb-speaker":
		upstream.Run("go.universe.tf/metallb/speaker")
	default:
		countRequests()
		coremain.Run()
	}
}

// metricsServer is upstream's main. The command prints its error itself.
func metricsServer() int {
	logs.InitLogs()
	defer logs.FlushLogs()
	if err := app.NewMetricsServerCommand(genericapiserver.SetupSignalHandler()).Execute(); err != nil {
		return 1
	}
	return 0
}
