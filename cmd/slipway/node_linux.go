package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/clean"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/fault"
	"github.com/slipway/slipway/internal/node/images"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/maintenance"
	"github.com/slipway/slipway/internal/node/network"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/node/relay"
	"github.com/slipway/slipway/internal/node/vitals"
)

// agentVerbs returns the commands that the operator's slipway runs on each machine, as root, with JSON on standard input.
// A new command belongs in the last list, unless it neither changes the machine nor reads the cluster's data.
func agentVerbs() []*cobra.Command {
	return slices.Concat(
		[]*cobra.Command{
			newNodeFacts(), newNodeVitals(), newNodeDiff(), newNodeObserve(), newNodeAwait(), newNodePing(), newNodeProbe(),
			newNodeEtcdOrigin(), newNodeDisk(), newNodeImages(), newNodeMissing(), newNodeServe(), newNodeArchives(),
			newNodeTunnel(), newNodeEtcdSalvage(),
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
			newNodeStartJob(), newNodeMaintenance(), newNodeReboot(), newNodeBackupNow(),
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

// requireOwner makes commands refuse a request that does not name the cluster and the node that m belongs to.
func requireOwner(m machine.Machine, commands ...*cobra.Command) []*cobra.Command {
	for _, cmd := range commands {
		cmd.PreRunE = func(*cobra.Command, []string) error {
			var request node.Owner
			if err := json.Unmarshal([]byte(cmp.Or(os.Getenv(node.OwnerVariable), "{}")), &request); err != nil {
				return fmt.Errorf("read %s: %w", node.OwnerVariable, err)
			}
			inv, err := inventory.Read(m)
			if err != nil {
				return err
			}
			return inv.Owner().Admit(request)
		}
	}
	return commands
}

func newNodeReplaceOriginal() *cobra.Command {
	return nodeChange("replace-original", "Give a copy's machine the original's cluster ID", "nothing", func(ctx context.Context, m machine.Machine, _ struct{}) error {
		return converge.AdoptOriginalID(ctx, m)
	})
}

func newNodeRecord() *cobra.Command {
	return nodeChange("record", "Keep the record of what was applied", "a record", lock.WriteRecord)
}

func newNodeStore() *cobra.Command {
	return &cobra.Command{
		Use: "store", Short: "Keep blobs from a tar stream on standard input", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return machine.Machine{}.Blobs().Receive(cmd.InOrStdin())
		},
	}
}

func newNodeMissing() *cobra.Command {
	return nodeVerb("missing", "Print which blobs of a list are not kept, or are damaged", "a list of digests", func(cmd *cobra.Command, digests []string) error {
		blobs := machine.Machine{}.Blobs()
		if err := blobs.DropCorrupt(digests); err != nil { // an earlier run has left them
			return err
		}
		missing, err := blobs.Missing(digests)
		if err != nil {
			return err
		}
		if missing == nil {
			missing = []string{} // an empty list, not null
		}
		return printJSON(cmd.OutOrStdout(), missing)
	})
}

func newNodeServe() *cobra.Command {
	return &cobra.Command{
		Use: "serve", Short: "Pass files on to other machines, until standard input ends", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return relay.Serve(cmd.InOrStdin(), cmd.OutOrStdout(), machine.Machine{}.Blobs())
		},
	}
}

func newNodeFetch() *cobra.Command {
	return nodeVerb("fetch", "Get blobs from another machine", "an order", func(cmd *cobra.Command, o relay.FetchRequest) error {
		return relay.Fetch(cmd.Context(), o, machine.Machine{}.Blobs())
	})
}

func newNodeLoadImages() *cobra.Command {
	return nodeChange("load-images", "Hold images whose blobs were sent", "a list of images", images.Load)
}

func newNodeImages() *cobra.Command {
	return nodeQuestion("images", "Print the images that the machine holds", "nothing", images.List)
}

func newNodeRemoveImages() *cobra.Command {
	return nodeChange("remove-images", "Forget images", "a list of names", images.Remove)
}

func newNodeStartJob() *cobra.Command {
	return nodeVerb("start-job", "Start a command", "a job", func(cmd *cobra.Command, j node.JobRequest) error {
		return maintenance.StartJob(cmd.Context(), toldMachine(), j)
	})
}

func newNodeMaintenance() *cobra.Command {
	return nodeQuestion("maintenance", "Print the boot ID and the status of a job", "an ask", maintenance.Status)
}

// newNodeReboot is not named "reboot": people would take that for a command that drains a node first.
func newNodeReboot() *cobra.Command {
	return nodeVerb("end-boot", "Reboot or power off", "a boot", func(cmd *cobra.Command, r node.RebootRequest) error {
		return maintenance.Reboot(cmd.Context(), toldMachine(), r)
	})
}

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

func newNodeTunnel() *cobra.Command {
	return &cobra.Command{
		Use: "tunnel", Short: "Open connections for the operator, where sshd forbids forwarding", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return host.ServeTunnels(cmd.Context(), os.Stdin, os.Stdout)
		},
	}
}
