// Package cloud is the cloud-controller-manager for bare metal. Upstream's controllers initialise Nodes from the inventory.
// Ours, machine-loss, moves pods away from machines that are off.
package cloud

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	"k8s.io/cloud-provider/options"
	"k8s.io/component-base/cli"
	cliflag "k8s.io/component-base/cli/flag"
	manager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/controller"

	"github.com/slipway/slipway/distro/kube/lost"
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
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return cli.Run(app.NewCloudControllerManagerCommand(o, start, controllers, nil, flags, ctx.Done()))
}

// Where the inventory is, in kube-system. components/cloud.go writes it.
const (
	inventoryName = "slipway-inventory"
	inventoryKey  = "inventory.json"
)

// inventory is what the cluster file says of the machines.
type inventory struct {
	IDPrefix string                       `json:"idPrefix"` // with a node's name, its provider ID
	Labels   map[string]map[string]string `json:"labels"`   // zone, region and instance type, of the nodes that have any
}

// provider answers upstream's controllers. Addresses of Services come from MetalLB, and routes from the pod network.
type provider struct{ client kubernetes.Interface }

func (provider) Initialize(cloudprovider.ControllerClientBuilder, <-chan struct{}) {}

func (p provider) InstancesV2() (cloudprovider.InstancesV2, bool) { return p, true }
func (provider) Instances() (cloudprovider.Instances, bool)       { return nil, false }
func (provider) LoadBalancer() (cloudprovider.LoadBalancer, bool) { return nil, false }
func (provider) Routes() (cloudprovider.Routes, bool)             { return nil, false }
func (provider) Zones() (cloudprovider.Zones, bool)               { return nil, false }
func (provider) Clusters() (cloudprovider.Clusters, bool)         { return nil, false }
func (provider) ProviderName() string                             { return providerName }
func (provider) HasClusterID() bool                               { return true }

func (p provider) read(ctx context.Context) (i inventory, err error) {
	kept, err := p.client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, inventoryName, metav1.GetOptions{})
	if err != nil {
		return i, fmt.Errorf("read the inventory: %w", err)
	}
	if json.Unmarshal([]byte(kept.Data[inventoryKey]), &i) != nil || i.IDPrefix == "" {
		return i, fmt.Errorf("the ConfigMap kube-system/%s is damaged: slipway apply writes it again", inventoryName)
	}
	return i, nil
}

// InstanceExists never says no, since upstream would delete the Node. One that the file does not name has joined by hand.
// Nodes leave by slipway reset and slipway apply, which delete them.
func (p provider) InstanceExists(ctx context.Context, _ *corev1.Node) (bool, error) {
	_, err := p.read(ctx)
	return true, err
}

func (provider) InstanceShutdown(_ context.Context, n *corev1.Node) (bool, error) {
	return lost.Is(n) && !lost.Rebooted(n), nil
}

// InstanceMetadata has no addresses: the kubelet reports the declared one itself.
func (p provider) InstanceMetadata(ctx context.Context, n *corev1.Node) (*cloudprovider.InstanceMetadata, error) {
	i, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	labels := i.Labels[n.Name]
	return &cloudprovider.InstanceMetadata{
		ProviderID: i.IDPrefix + n.Name,
		Zone:       labels[corev1.LabelTopologyZone], Region: labels[corev1.LabelTopologyRegion], InstanceType: labels[corev1.LabelInstanceTypeStable],
	}, nil
}
