// Command slipway-cni is the CNI plugin of Slipway's pod network. It calls the plugins of a second configuration
// list, which has the node's settings. So its own configuration never changes, and other plugins, such as Multus, can
// keep a copy of it.
//
// If it fails, the kubelet shows the error as an event of the pod, and tries again.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/containernetworking/cni/pkg/invoke"
	"github.com/containernetworking/cni/pkg/skel"
	"github.com/containernetworking/cni/pkg/version"
)

func main() {
	if err := preferOwnNft(); err != nil {
		fmt.Fprintln(os.Stderr, "slipway-cni:", err)
		os.Exit(1)
	}
	skel.PluginMainFuncs(skel.CNIFuncs{Add: add, Del: del, Check: check}, version.PluginSupports("1.0.0"), "CNI plugin slipway-cni")
}

// preferOwnNft makes portmap call the nft that slipway-network has put into the folder slipway-cni.d, beside this
// program. The machine's own nft may crash at the sets of other programs.
func preferOwnNft() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return os.Setenv("PATH", self+".d:"+os.Getenv("PATH"))
}

// chain is one call of the runtime, with the list that the plugin's configuration names. The agent writes that list:
// see distro/kube/podnetwork.
type chain struct {
	Plugins      []map[string]any
	PolicySocket string // of the enforcer of NetworkPolicies; "" if they are off

	call map[string]any // the fields that each plugin gets from the runtime
}

func readChain(args *skel.CmdArgs) (*chain, error) {
	var given map[string]any
	if err := json.Unmarshal(args.StdinData, &given); err != nil {
		return nil, err
	}
	path, _ := given["delegateFile"].(string)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("restart the node's slipway-network pod in kube-system, which writes this file: %w", err)
	}
	c := &chain{call: map[string]any{}}
	if err := json.Unmarshal(text, c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, field := range []string{"cniVersion", "name", "runtimeConfig", "prevResult"} {
		if given[field] != nil {
			c.call[field] = given[field]
		}
	}
	return c, nil
}

// run calls a plugin of the list with do, which gets the plugin's type and its configuration.
func (c *chain) run(plugin map[string]any, do func(context.Context, string, []byte, invoke.Exec) error) error {
	name, _ := plugin["type"].(string)
	maps.Copy(plugin, c.call)
	config, err := json.Marshal(plugin)
	if err == nil {
		err = do(context.Background(), name, config, nil)
	}
	if err != nil {
		return fmt.Errorf("plugin %s: %w", name, err)
	}
	return nil
}

// add connects a pod. If it fails, the runtime calls [del].
func add(args *skel.CmdArgs) error {
	c, err := readChain(args)
	if err != nil {
		return err
	}
	for i, plugin := range c.Plugins {
		err := c.run(plugin, func(ctx context.Context, name string, config []byte, exec invoke.Exec) (err error) {
			c.call["prevResult"], err = invoke.DelegateAdd(ctx, name, config, exec)
			return err
		})
		if err == nil && i == 0 && c.PolicySocket != "" { // the pod has its address, and no host port leads to it yet
			err = awaitPolicies(c.PolicySocket, args, c.call["prevResult"])
		}
		if err != nil {
			return err
		}
	}
	return json.NewEncoder(os.Stdout).Encode(c.call["prevResult"])
}

// del disconnects a pod. The enforcer sees by itself that the pod is gone.
func del(args *skel.CmdArgs) error {
	c, err := readChain(args)
	if err != nil {
		return err
	}
	for _, plugin := range slices.Backward(c.Plugins) {
		if err := c.run(plugin, invoke.DelegateDel); err != nil {
			return err
		}
	}
	return nil
}

func check(args *skel.CmdArgs) error {
	c, err := readChain(args)
	if err != nil {
		return err
	}
	for _, plugin := range c.Plugins {
		if err := c.run(plugin, invoke.DelegateCheck); err != nil {
			return err
		}
	}
	return nil
}
