package main

import (
	"context"
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

func newNodeHalt() *cobra.Command {
	return nodeChange("halt", "Stop static pods, and leave them stopped", "what to stop", pods.Stop)
}

func newNodeEtcdOrigin() *cobra.Command {
	return nodeQuestion("etcd-origin", "Print which data etcd has", "nothing", func(_ context.Context, m machine.Machine, _ struct{}) (node.EtcdOrigin, error) {
		return etcddata.Origin(m)
	})
}

// newNodeEtcdRestore reads what to do and, right behind it, the snapshot.
func newNodeEtcdRestore() *cobra.Command {
	return &cobra.Command{
		Use: "etcd-restore", Short: "Make etcd's data out of a snapshot", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s node.EtcdRestoreRequest
			decoder := json.NewDecoder(cmd.InOrStdin())
			decoder.DisallowUnknownFields()
			if err := decoder.Decode(&s); err != nil {
				return exit.Errorf(exit.Input, "read what to restore from standard input: %w", err)
			}
			return told(etcddata.Restore(cmd.Context(), toldMachine(), s, io.MultiReader(decoder.Buffered(), cmd.InOrStdin())))
		},
	}
}

func newNodeEtcdCheck() *cobra.Command {
	return nodeQuestion("etcd-check", "Print whether etcd can start from its data, and what is in it", "nothing", func(ctx context.Context, m machine.Machine, _ struct{}) (node.EtcdCheck, error) {
		return etcddata.Check(ctx, m)
	})
}

func newNodeEtcdSnapshot() *cobra.Command {
	return &cobra.Command{
		Use: "etcd-snapshot", Short: "Write a snapshot of all that etcd's data holds", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return etcddata.Snapshot(cmd.Context(), machine.Machine{}, cmd.OutOrStdout())
		},
	}
}

func newNodeEtcdRecover() *cobra.Command {
	return nodeChange("etcd-recover", "Make the etcd member the only one of its cluster", "what to make", etcddata.Recover)
}

func newNodeRestartKubelet() *cobra.Command {
	return nodeLocked("restart-kubelet", "Restart the kubelet", func(ctx context.Context, m machine.Machine) (any, error) {
		return nil, pods.RestartKubelet(ctx, m)
	})
}

func newNodeEtcdMoveAside() *cobra.Command {
	return nodeLocked("etcd-move-aside", "Rename the data of a removed etcd member, and print its path", etcddata.MoveMemberAside)
}

func newNodeEtcdRestoreManifest() *cobra.Command {
	return nodeLocked("etcd-restore-manifest", "Start a halted etcd again", func(ctx context.Context, m machine.Machine) (any, error) {
		return nil, pods.RestoreEtcdManifest(ctx, m)
	})
}

// nodeLocked returns a command without input that calls change under the machine's lock, and prints the result as JSON.
func nodeLocked[Out any](use, short string, change func(context.Context, machine.Machine) (Out, error)) *cobra.Command {
	return nodeQuestion(use, short, "nothing", func(ctx context.Context, m machine.Machine, _ struct{}) (out Out, _ error) {
		release, err := lock.Acquire(ctx, m)
		if err != nil {
			return out, err
		}
		defer release()
		return change(ctx, m)
	})
}
