// Package cloud is the cloud-controller-manager for bare metal. Upstream's controllers initialise Nodes from the inventory.
// Ours, machine-loss, moves pods away from machines that are off.
package cloud

import (
	"context"
	"fmt"
	"os"

	"k8s.io/apiserver/pkg/server"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	"k8s.io/cloud-provider/options"
	"k8s.io/component-base/cli"
	cliflag "k8s.io/component-base/cli/flag"
	manager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/controller"
)

const providerName = "slipway"

// Main is the program; it returns its exit status.
func Main() int {
	o, err := options.NewCloudControllerManagerOptions()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cloud-controller-manager:", err)
		return 1
	}
	o.KubeCloudShared.CloudProvider.Name = providerName
	var flags cliflag.NamedFlagSets
	file := flags.FlagSet(providerName).String("bmc-file", "", "JSON `FILE` with the BMC of each node. It is read again when it changes, and may be missing.")
	machineLoss := func(_ app.ControllerInitContext, c *config.CompletedConfig, _ cloudprovider.Interface) app.InitFunc {
		return func(ctx context.Context, _ manager.ControllerContext) (controller.Interface, bool, error) {
			go run(ctx, c.Client, c.SharedInformers.Core().V1().Nodes().Informer(), c.EventRecorder, *file)
			return nil, true, nil
		}
	}
	controllers := map[string]app.ControllerInitFuncConstructor{
		names.CloudNodeController:          app.DefaultInitFuncConstructors[names.CloudNodeController],
		names.CloudNodeLifecycleController: app.DefaultInitFuncConstructors[names.CloudNodeLifecycleController],
		"machine-loss-controller":          {Constructor: machineLoss},
	}
	start := func(c *config.CompletedConfig) cloudprovider.Interface { return provider{c.Client} }
	return cli.Run(app.NewCloudControllerManagerCommand(o, start, controllers, nil, flags, server.SetupSignalHandler()))
}
