package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/fault"
	"github.com/slipway/slipway/internal/node/machine"
)

func newNodeKill() *cobra.Command {
	return nodeQuestion("kill", "End programs of pods at once, for a drill", "what to kill", func(_ context.Context, m machine.Machine, k node.KillRequest) (node.KillResult, error) {
		return fault.Kill(m, k)
	})
}

func newNodeSever() *cobra.Command {
	return nodeVerb("sever", "Cut the machine off the network for a while, for a drill", "what to leave", func(_ *cobra.Command, s node.IsolateRequest) error {
		return fault.Isolate(machine.Machine{}, s)
	})
}

func newNodeDisk() *cobra.Command {
	return nodeQuestion("disk", "Print what etcd's data is on", "nothing", func(_ context.Context, m machine.Machine, _ struct{}) (node.EtcdDisk, error) {
		return etcddata.Disk(m)
	})
}

func newNodeFill() *cobra.Command {
	return nodeVerb("fill", "Fill the disk of etcd's data for a while, for a drill", "for how long", func(cmd *cobra.Command, f node.FillRequest) error {
		return fault.FillDisk(cmd.Context(), machine.Machine{}, f)
	})
}

func newNodeMend() *cobra.Command {
	return nodeVerb("mend", "End what a drill does to the machine", "nothing", func(cmd *cobra.Command, _ struct{}) error {
		return errors.Join(fault.Reconnect(machine.Machine{}), fault.FreeDisk(cmd.Context(), machine.Machine{}))
	})
}
