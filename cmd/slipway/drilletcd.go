package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/drill/report"
)

// etcdDrill is a drill that breaks etcd, and what there is to choose about it.
type etcdDrill struct {
	name, short, long, example string

	rate    float64       // requests per second, unless said otherwise
	during  time.Duration // default of --for; 0 where nothing lasts
	forWhat string
	node    string // what --node chooses; "" where nothing can be chosen
	do      func(context.Context, *fleet.Fleet, drill.Options) (*report.Report, error)
}

const etcdDrillEnd = `

The report shows when writes worked again, when everything was healthy, and the data-loss window.
Exit code 0 if every goal is met, 7 if the drill ran to its end and a goal was missed. The drill
refuses, and breaks nothing, unless every etcd member votes and every API server is ready.`

func etcdDrills() []etcdDrill {
	return []etcdDrill{
		{
			name: "leader-loss", short: "Kill etcd's leader, under load", rate: 100, do: drill.LeaderLoss,
			long: `Drill leader-loss kills the etcd process of the leader, as a crash would, and changes nothing else.
The other members elect a new leader, and the kubelet restarts the old one.

Goals: writes work again within 3 s, no acknowledged write is lost, a watch misses no event, and the
member votes again by itself.`,
			example: "  slipway drill leader-loss -f cluster.hcl --report leader.html",
		},
		{
			name: "node-loss", short: "Cut a control plane off the network, under load", rate: 20, do: drill.NodeLoss,
			during: drill.DefaultNodeLossDuration, forWhat: "how long the node is cut off, 5s to 1h", node: "the control plane to cut off (default: the one with the endpoint's address)",
			long: `Drill node-loss cuts one control plane off the network, as if its cable was pulled: an nftables
table drops all its traffic, except the SSH connections of this machine. By default it is the one
with the endpoint's address, which then has to move. The kernel removes the rules by itself half a
minute after the time is up, even if the drill was killed.

Goals: no outage over 10 s, no acknowledged write lost, no event missed by a watch, and the node is
Ready again by itself.`,
			example: "  slipway drill node-loss -f cluster.hcl --for 30s\n  slipway drill node-loss -f cluster.hcl --node cp-2",
		},
		{
			name: "disk-full", short: "Fill the disk of one etcd member, under load", rate: 20, do: drill.DiskFull,
			during: drill.DefaultDiskFullDuration, forWhat: "how long the disk stays full after etcd has stopped, 5s to 1h", node: "the control plane whose disk to fill (default: a follower with a separate disk for etcd)",
			long: `Drill disk-full fills the file system of a follower's etcd data with one file until etcd stops,
waits a while, and removes the file. The file system must be separate, with at most 64 GiB free, so
that nothing else is affected. A timer on the machine removes the file if the drill cannot. The
drill writes large values, 32 KiB each, because etcd allocates its files ahead.

Goals: no outage over 3 s, no acknowledged write lost, no event missed by a watch, and the member
votes again by itself.`,
			example: "  slipway drill disk-full -f cluster.hcl --node cp-3",
		},
		{
			name: "quorum-loss", short: "Destroy etcd on a majority of the control planes, and recover", rate: 20, do: drill.QuorumLoss,
			long: `Drill quorum-loss kills etcd on a majority of the control planes, including the leader, and moves
its manifests and data aside there. etcd has then lost its quorum for good. The drill recovers as
slipway etcd recover and slipway apply do: one member continues alone, and the others join it again.
Nothing is deleted: the old files are in /var/lib/etcd/removed-… and /var/lib/slipway/drill-… on
those machines.

Goals: writes work again, only writes of the last second before the break are lost, revisions never
go back, old watches expire and list again, and all control planes vote again.

If it is interrupted, it recovers the cluster first. If it is killed, the cluster has no quorum: run
slipway etcd recover, then slipway apply.`,
			example: "  slipway drill quorum-loss -f cluster.hcl --report quorum.html",
		},
		{
			name: "etcd-restore", short: "Restore a snapshot under load", rate: 20, do: drill.EtcdRestore,
			during: 10 * time.Second, forWhat: "how long to continue writing after the snapshot, 5s to 1h",
			long: `Drill etcd-restore takes a snapshot of etcd, continues to write for a while, and restores the
snapshot, as slipway restore does. Everything that anybody wrote to the cluster after the snapshot
is lost. The report shows how many of the drill's own writes that are.

Goals: no write that was acknowledged before the snapshot is lost, revisions never go back, old
watches expire and list again, and all control planes vote again.

If it is interrupted during the restore, it finishes first. If it is killed there, the cluster is
down: run slipway restore with the snapshot in the folder snapshots of the state directory. Status
shows the command.`,
			example: "  slipway drill etcd-restore -f cluster.hcl --for 30s --report restore.html",
		},
	}
}

func newDrillEtcd(d etcdDrill) *cobra.Command {
	flags := drillFlags{rate: d.rate}
	cmd := &cobra.Command{
		Use: d.name, Short: d.short, Long: d.long + etcdDrillEnd, Example: d.example, Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			if during := flags.how.Duration; d.during > 0 && (during < 5*time.Second || during > time.Hour) {
				return exit.Errorf(exit.Input, "--for %s is not between 5s and 1h", during)
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, d.name, fleet.Options{}, func(r *fleet.Fleet) (*report.Report, error) { return d.do(cmd.Context(), r, flags.how) })
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "calm", 5*time.Second, "how long to measure before and after the change")
	if d.during > 0 {
		durationVar(cmd.Flags(), &flags.how.Duration, "for", d.during, d.forWhat)
	}
	if d.node != "" {
		cmd.Flags().StringVar(&flags.how.Node, "node", "", d.node)
		flags.completeNames(cmd, "node", controlPlanes)
	}
	return cmd
}
