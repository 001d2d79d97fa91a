package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/clean"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/network"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/node/vitals"
)

// agentVerbs returns the commands that the operator's slipway runs on each machine, as root, with JSON on standard input.
// A new command belongs in the last list, unless it neither changes the machine nor reads the cluster's data.
func agentVerbs() []*cobra.Command {
	return slices.Concat(
		[]*cobra.Command{
			newNodeFacts(), newNodeVitals(), newNodeDiff(), newNodeObserve(), newNodeAwait(), newNodePing(), newNodeProbe(),
			newNodeEtcdOrigin(), newNodeDisk(), newNodeImages(), newNodeMissing(), newNodeServe(), newNodeArchives(),
			newNodeTunnel(),
		},
		// The machine's own timers and pods start these.
		[]*cobra.Command{
			newNodeBackup(), newNodeVerify(), newNodeFirewall(), newNodeRoute(), newNodeBalancer(), newNodeDeleteImagesInPod(),
			newNodeAccess(),
			newNodeRenewDue(),
		},
		requireOwner(machine.Machine{},
			newNodeConverge(), newNodeRevert(), newNodeClean(), newNodeHalt(), newNodeYield(), newNodeNetwork(),
			newNodeRestartKubelet(), newNodeEtcdMoveAside(), newNodeEtcdRestoreManifest(),
			newNodeClaim(), newNodeRelease(), newNodeRecord(), newNodeReplaceOriginal(), newNodeForgetUntranslated(),
			newNodeEtcdRestore(), newNodeEtcdCheck(), newNodeEtcdSnapshot(), newNodeEtcdRecover(), newNodeReadArchive(),
			newNodeStore(), newNodeFetch(), newNodeLoadImages(), newNodeRemoveImages(), newNodeDeleteImages(),
			newNodeMergeAccess(), newNodeRestartAPIServer(),
			newNodeKill(), newNodeSever(), newNodeFill(), newNodeMend(), newNodeRenew(),
			newNodeStartJob(), newNodeMaintenance(), newNodeReboot(),
		),
	)
}

// toldMachine is this machine, with events as lines of JSON on standard output. As part of which operation it is changed stands in the
// environment.
func toldMachine() machine.Machine {
	return machine.Machine{Sink: event.NewEncoder(os.Stdout), Operation: os.Getenv(node.OperationVariable)}
}

// nodeVerb is a verb that reads one JSON value, which it calls what in errors.
func nodeVerb[In any](use, short, what string, run func(*cobra.Command, In) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var in In
			decoder := json.NewDecoder(cmd.InOrStdin())
			decoder.DisallowUnknownFields()
			if err := decoder.Decode(&in); err != nil {
				return exit.Errorf(exit.Input, "read %s from standard input: %w", what, err)
			}
			return run(cmd, in)
		},
	}
}

// nodeChange is a nodeVerb that changes the machine and prints events, the last of which says what went wrong.
func nodeChange[In any](use, short, what string, change func(context.Context, machine.Machine, In) error) *cobra.Command {
	return nodeVerb(use, short, what, func(cmd *cobra.Command, in In) error {
		return told(change(cmd.Context(), toldMachine(), in))
	})
}

// nodeQuestion is a nodeVerb that prints an answer as JSON.
func nodeQuestion[In, Out any](use, short, what string, ask func(context.Context, machine.Machine, In) (Out, error)) *cobra.Command {
	return nodeVerb(use, short, what, func(cmd *cobra.Command, in In) error {
		out, err := ask(cmd.Context(), machine.Machine{Operation: os.Getenv(node.OperationVariable)}, in)
		if err != nil {
			return err
		}
		return printJSON(cmd.OutOrStdout(), out)
	})
}

func printJSON(w io.Writer, v any) error { return json.NewEncoder(w).Encode(v) }

func newNodeFacts() *cobra.Command {
	return nodeQuestion("facts", "Print what the machine is", "an ask",
		func(ctx context.Context, m machine.Machine, r node.FactsRequest) (node.Facts, error) {
			found, err := facts.Gather(ctx, m, r)
			vitals.AddFacts(ctx, m, r, &found)
			return found, err
		})
}

func newNodeVitals() *cobra.Command {
	return nodeVerb("vitals", "Print how the machine is doing", "a directory", func(cmd *cobra.Command, volumes string) error {
		return printJSON(cmd.OutOrStdout(), vitals.Collect(cmd.Context(), machine.Machine{}, volumes))
	})
}

func newNodeDiff() *cobra.Command {
	return nodeQuestion("diff", "Print what converge would change", "a state", converge.Diff)
}

func newNodeObserve() *cobra.Command {
	return nodeQuestion("observe", "Print what the machine is, and whether it is as it was last made", "an ask", converge.Observe)
}

func newNodeConverge() *cobra.Command {
	return nodeChange("converge", "Make the machine what the state says", "a state", converge.Converge)
}

func newNodeAwait() *cobra.Command {
	return nodeQuestion("await", "Wait until the machine's static pods run", "what to await", pods.Wait)
}

func newNodePing() *cobra.Command {
	return nodeQuestion("ping", "Print how large a packet reaches an address", "a ping", network.Ping)
}

func newNodeProbe() *cobra.Command {
	return nodeQuestion("probe", "Print whether a pod reaches Services, DNS and other pods", "a probe", network.Probe)
}

func newNodeForgetUntranslated() *cobra.Command {
	return nodeQuestion("forget-untranslated", "Delete conntrack entries that missed the rules of Services", "a range", network.DeleteStaleConntrack)
}

func newNodeYield() *cobra.Command {
	return nodeVerb("yield", "Let another machine have the shared address", "an address", func(cmd *cobra.Command, y node.YieldRequest) error {
		return network.YieldAddress(cmd.Context(), machine.Machine{}, y)
	})
}

func newNodeRevert() *cobra.Command {
	return &cobra.Command{
		Use: "revert", Short: "Make the machine what it last was as a whole", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return told(converge.Revert(cmd.Context(), toldMachine()))
		},
	}
}

func newNodeDeleteImages() *cobra.Command {
	return &cobra.Command{
		Use: "delete-images", Short: "Delete the images that the machine's last state has spared", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return told(converge.DeleteSparedImages(cmd.Context(), toldMachine()))
		},
	}
}

func newNodeClean() *cobra.Command {
	return nodeChange("clean", "Take the cluster off the machine", "cleaning", clean.Clean)
}

func newNodeClaim() *cobra.Command {
	return nodeQuestion("claim", "Keep the machine for one operation", "a claim", lock.Claim)
}

func newNodeRelease() *cobra.Command {
	return nodeVerb("release", "End that", "an operation", func(cmd *cobra.Command, o node.Operation) error {
		return lock.Release(cmd.Context(), machine.Machine{}, o)
	})
}

func newNodeNetwork() *cobra.Command {
	return nodeChange("network", "Use Slipway's pod network where another's comes first", "nothing", func(ctx context.Context, m machine.Machine, _ struct{}) error {
		return network.Adopt(ctx, m)
	})
}

// told makes an error the last event, and the verdict the exit status.
func told(err error) error {
	if err != nil {
		toldMachine().Sink.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
	}
	return err
}
