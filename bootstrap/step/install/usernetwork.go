package install

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// ErrNoNetwork matches the error about a running cluster in which the user has not installed a pod network yet.
var ErrNoNetwork = errors.New(
	`the cluster is up, but no node can become Ready: network.plugin is "none", and no pod network is installed`)

// noNetworkError returns [ErrNoNetwork] with the remedy for slipway init (byHand) or for slipway apply.
func noNetworkError(byHand bool) error {
	if byHand {
		return exit.Wrap(ErrNoNetwork).WithRemedy(
			"install one with kubectl or Helm (KUBECONFIG=" + layout.AdminConf + "), then run the same slipway init again")
	}
	return exit.Wrap(ErrNoNetwork).WithRemedy("add one to manifests in the cluster file or as a chart, " +
		"or install it with kubectl or Helm (slipway kubeconfig gives access); then run slipway apply")
}

// RequireNetwork returns [ErrNoNetwork] if the user must install the pod network and has not done so. Call
// [WaitRegistered] first.
func RequireNetwork(ctx context.Context, f *fleet.Fleet) error {
	if f.Cluster.Network.HasFlannel() {
		return nil
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if missing, err := client.NetworkMissing(ctx); err != nil || !missing {
		return err
	}
	return noNetworkError(f.LocalNode != "")
}

// WaitRegistered prepares all that a pod network of the user's may need. It sets the labels, taints and provider IDs
// of the Nodes. It waits until the endpoint answers, and each node is Ready or lacks only the pod network.
// With flannel it does nothing.
func WaitRegistered(ctx context.Context, f *fleet.Fleet) error {
	if f.Cluster.Network.HasFlannel() {
		return nil
	}
	conditions := baseConditions(f)
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		conditions = append(conditions, JoinedCondition(f, m.Node.Name, m.CheckNodeReady))
	}
	return WaitStage(ctx, f, "nodes", conditions...)
}

// JoinedCondition returns the condition that the named node has joined: ready returns nil, or reports only that the user's pod
// network is missing.
func JoinedCondition(f *fleet.Fleet, name string, ready func(context.Context) error) wait.Condition {
	if f.Cluster.Network.HasFlannel() {
		return wait.Condition{Name: "the node is Ready", Node: name, Test: ready}
	}
	return wait.Condition{Name: "the node is Ready, or waits for your pod network", Node: name,
		Test: func(ctx context.Context) error {
			if err := ready(ctx); err != nil && !kube.IsNetworkNotReady(err.Error()) {
				return err
			}
			return nil
		}}
}

// unreadyError is the error about a cluster that has a pod network of the user's and did not become ready.
type unreadyError struct {
	error
	network config.Network
}

func (e *unreadyError) Unwrap() error { return e.error }

// Remedy tells the user to check their own pod network.
func (e *unreadyError) Remedy() string {
	const look = "check that the pods of your own pod network run on every node: kubectl get pods -A -o wide"
	if e.network.HasProxy() {
		return look
	}
	return look + `. With proxy = "none" it must also serve Services, and reach the API by the cluster's endpoint`
}
