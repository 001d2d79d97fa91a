package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/restore"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

func newRestore() *cobra.Command {
	flags := clusterFlags{installsSecrets: true}
	var from restore.Options
	var objects objectFlags
	var here hereFlags
	cmd := &cobra.Command{
		Use:   "restore [BACKUP]",
		Short: "Restore a cluster from a backup, on the same machines or new ones",
		Long: `Restore brings the cluster back to the state in a backup. Use it if data is damaged or lost, or if
the control planes are gone. In the second case, declare new machines in the cluster file.
Everything that was written after the backup was taken is lost.

Restore first checks the backup and all machines, shows what it will do, and asks. Then it stops
all API servers and all etcd members, restores the same snapshot on every control plane, and starts
them. An ordinary apply follows, without your manifests and charts. The old data stays in
/var/lib/etcd/removed-TIME. Pods on workers keep running if they are in the backup; others are
stopped. Clients need no restart.

You can interrupt it at any moment. Run it again with the same backup to finish. Once etcd serves
the data, slipway apply finishes it, too.

BACKUP is a file, NODE:/PATH or s3://BUCKET/KEY; the s3 block of the cluster file says how to reach
its own bucket. If no control plane is left, the default is the newest backup in the state
directory. A snapshot of etcd also works if the keys of the cluster are available. The keys come
from the state directory or from control planes that still have them, and open the backup. If both
are lost, open it with --identity.

BACKUP can also be etcd's data that Slipway has moved aside: NODE:/PATH on a machine, or a copy of
that folder or of its file snap/db. After destroy or reset, the keys that were moved aside are used.

If the file declares no control plane of the cluster, restore makes a copy with an identity of its
own, as for a rehearsal. A copy changes no machine of the original. The cluster also counts as a copy
if an old control plane does not answer. After a disaster, or to move the cluster, add
--accept replace-original.

Two clusters must never run side by side. Restore stops and cleans old control planes that are no
longer in the file, if they answer. If one does not answer, it may be dead or only unreachable:
confirm with --gone NAME that it is dead for good.

The backup must be signed by the cluster's certificate authority, because a forged one could contain
anything. If neither the state directory nor a machine has that authority, give its hash with
--ca-hash. Use --accept unproven-backup only if you know where the backup comes from. You need it
for

  - backups whose authority is not known, and whose hash you do not have;
  - snapshots outside the folder "snapshots" in the state directory, and data that was moved aside;
  - with --yes: backups that were taken at another time than their name says.

A restore uses the newest keys that it finds. If none of them is from after the last rotation, the
retired keys work again. A backup whose CA is known to be retired needs --accept retired-key,
because a thief of that key could forge one.

On a control plane of a cluster made by hand, no file and no SSH are needed. This machine becomes
the only control plane. If no control plane is left, use --here and --identity on a machine that is
in no cluster. The other control planes must be off or reset, and confirmed with --gone; afterwards
they join again. Workers reconnect if the endpoint stays the same.`,
		Example: `  slipway backup restore -f cluster.hcl prod-20261129T120000Z.slipway
  slipway backup restore -f cluster.hcl --accept replace-original
  slipway backup restore -f cluster.hcl BACKUP --identity key.txt --ca-hash sha256:1234… --gone cp-1,cp-2,cp-3 --accept replace-original

  # in a cluster made by hand: on a control plane, or on a new machine
  slipway backup restore BACKUP --gone cp-2,cp-3 --accept replace-original
  slipway backup restore --here BACKUP --identity key.txt --ca-hash sha256:1234… --gone cp-1,cp-2,cp-3 --accept replace-original`,
		ValidArgsFunction: flags.archives,
		Args:              asUsed,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if len(args) > 0 && args[0] == "" { // as with a shell variable that is not set
				return exit.Errorf(exit.Input, "BACKUP is empty: expected a file, NODE:/PATH or s3://BUCKET/KEY")
			}
			c, err := here.knownCluster(cmd, &flags)
			if err != nil {
				return err
			}
			if len(args) > 0 {
				if err := objects.inherit(c, args[0]); err != nil {
					return err
				}
				file, done, unfetched := objects.fetched(cmd.Context(), args[0])
				if unfetched != nil {
					return unfetched
				}
				defer func() { err = errors.Join(err, done()) }()
				if from.Path = file; file != args[0] {
					from.Name = args[0]
				}
			}
			var name string
			if here.on {
				if c, name, err = here.target(cmd, &flags, &from); err != nil {
					return err
				}
			}
			from.Flags = here.repeatedFlags(cmd)
			r := flags.runner(cmd, o, c, name)
			r.title, r.alwaysAsks = "restore", true
			r.options.KeysInMemory = r.options.KeysInMemory && name == ""
			p, err := operate(r, restore.Operation(from), func(p *restore.Plan) error {
				if err := o.Table(p, []string{"RESTORE", p.Cluster}, restoreRows(p, time.Now())); err != nil {
					return err
				}
				return o.Steps(p.Steps)
			})
			if p != nil && p.IsRestored() { // also if the apply has failed: the command that finishes that says none of this
				here.note(o, p)
				noteRestored(o, c, p)
			}
			return err
		},
	}
	flags.addChange(cmd)
	breakLock.sets(cmd, &flags.breakLock)
	replaceOriginal.sets(cmd, &flags.replacesOriginal)
	revert.stores(cmd, &from.Overrule)
	flags.addKeysInMemory(cmd)
	objects.add(cmd)
	here.add(cmd)
	cmd.Flags().StringArrayVar(&from.Identities, "identity", nil, "file, pipe or env:NAME with the age identity or SSH private key that opens the backup")
	cmd.Flags().StringVar(&from.CAHash, "ca-hash", "", "hash of the certificate authority that must have signed the backup, sha256:…")
	cmd.Flags().StringVar(&from.SignedCAs, "signed", "", "if a CA has expired: PEM file with new certificates of intermediate CAs, which their issuer has signed")
	unprovenBackup.sets(cmd, &from.Trust)
	retiredKey.sets(cmd, &from.TrustRetired)
	olderBackup.sets(cmd, &from.DropLater)
	startOver.sets(cmd, &from.Anew)
	reuse.collects(cmd, &from.AllowReuse)
	flags.goneFlag(cmd, &from.Gone, "old control planes that are dead for good, as `names` with commas",
		func(c *config.Cluster) []string { return append(controlPlanes(c), formerNodes(c)...) })
	_ = cmd.MarkFlagFilename("identity") // fails only for a flag that does not exist
	return cmd
}

// repeatedFlags returns those flags of the command line that [restore.Options] has no field for, and that the next call
// of the restore needs, too.
func (h *hereFlags) repeatedFlags(cmd *cobra.Command) (words []string) {
	names := []string{"here", "node-name", "address", "kubernetes", "bundle", "signed", "keys-in-memory"}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch {
		case !slices.Contains(names, f.Name) && !strings.HasPrefix(f.Name, "s3-"):
		case f.Name == "address":
			words = append(words, "--address="+config.CommaList(config.Node{Address: h.Address, SecondaryAddress: h.SecondaryAddress}.Addresses()))
		case f.Value.String() == f.NoOptDefVal:
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"="+f.Value.String())
		}
	})
	return words
}

// noteRestored says what the operator must know of the cluster c, whose data is restored.
func noteRestored(o *ui.Output, c *config.Cluster, p *restore.Plan) {
	o.Note("Restored the data of %s on %s.", p.Taken.Local().Format(time.DateTime), plan.Names(p.Data))
	o.Note("If a control plane had data before, that is in its folder /var/lib/etcd/removed-TIME until you delete it.")
	for _, text := range p.KeyNotes {
		o.Note("%s", text)
	}
	const replace = "Once it has taken the original's place for good: `slipway apply --accept replace-original`"
	if node.IsCopyID(p.ID) {
		o.Note("This is a copy with the ID %s. It changes no machine of the original, announces no LoadBalancer addresses, and uses no BMC. "+replace, p.ID)
	} else if p.Copy {
		o.Note("Its LoadBalancer addresses are not announced and no BMC is used, since this may be a copy. " + replace)
	}
	if c.Backup != nil {
		o.Note("Backups from before the restore stay. `slipway backup list` says how new ones can take their room.")
	}
}

// restoreRows tell people what a restore would do, most important first.
func restoreRows(p *restore.Plan, now time.Time) [][]string {
	signed := "by the cluster's authority"
	if !p.Signed {
		signed = "NO: nothing proves who made it"
	} else if p.RetiredKey {
		signed = "by a RETIRED key: a thief of that key can forge a backup"
	}
	rows := [][]string{
		{"backup", filepath.Base(p.File)},
		{"taken", fmt.Sprintf("%s, %s ago", p.Taken.Local().Format(time.DateTime), now.Sub(p.Taken).Round(time.Second))},
		{"signed", signed},
		{"Kubernetes", cmp.Or(p.Version, "not known")},
		{"revision", fmt.Sprintf("%d; the restored cluster begins with %d or later", p.Revision, p.Base)},
		{"now", restoreLoss(p)},
	}
	if node.IsCopyID(p.ID) {
		rows = append(rows, []string{"identity", "a copy, which changes no machine of the original"})
	}
	for _, row := range []struct {
		name  string
		nodes []string
	}{{"data on", p.Data}, {"changed, too", p.Changed}, {"stopped, cleaned", p.Stopped}, {"dead, you say", p.Gone}, {"drained, cleaned", p.Leaving}} {
		if len(row.nodes) > 0 {
			rows = append(rows, []string{row.name, strings.Join(row.nodes, ", ")})
		}
	}
	for _, text := range p.KeyNotes {
		rows = append(rows, []string{"keys", text})
	}
	for _, text := range p.Warnings {
		rows = append(rows, []string{"warning", text})
	}
	return rows
}

// restoreLoss tells what will be lost, as far as the cluster that runs answers.
func restoreLoss(p *restore.Plan) string {
	switch {
	case p.OnlyApplies:
		return "its data is restored already, and stays; only the apply is unfinished"
	case p.Resumes && !p.HasData && p.Live != nil:
		return fmt.Sprintf("a restore of it is unfinished, and the cluster serves: %d keys at revision %d. A snapshot is taken, and the restore goes on", p.Live.Keys, p.Live.Revision)
	case p.Resumes:
		return "a restore of it is unfinished, and goes on"
	case p.Live == nil:
		return "no etcd answers: what was written since the backup was taken is not known, and LOST"
	case p.Live.Revision < p.Revision:
		return fmt.Sprintf("%d keys at revision %d, which the backup is ahead of: they are LOST", p.Live.Keys, p.Live.Revision)
	case p.RestoredSince():
		return fmt.Sprintf("%d keys at revision %d, of a cluster that was restored since the backup was taken: all that was written since is LOST", p.Live.Keys, p.Live.Revision)
	}
	return fmt.Sprintf("%d keys at revision %d: %d writes since the backup was taken are LOST", p.Live.Keys, p.Live.Revision, p.Live.Revision-p.Revision)
}

// hereFlags are those of a restore on this very machine.
type hereFlags struct {
	on bool
	restore.LocalOptions
}

func (h *hereFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&h.on, "here", false, "restore on this machine, as the only control plane (default on a control plane of a cluster made by hand)")
	flags.StringVar(&h.Node, "node-name", "", "with --here: the node's name (default: the host's)")
	flags.Var(familyFlag{&h.Address, &h.SecondaryAddress}, "address", "with --here: this machine's address in the cluster, or two for dual-stack (default: the one in the endpoint's network, or that of the default route)")
	flags.StringVar(&h.Kubernetes, "kubernetes", "", "with --here: Kubernetes version, to return to the one before an upgrade (default: the cluster's)")
	flags.StringVar(&h.Bundle, "bundle", "", "with --here: bundle file (default: found beside the program, in ., ./build or ~/.cache/slipway/bundles)")
	cmd.MarkFlagsMutuallyExclusive("here", "file")
}

// knownCluster sets h.on if this machine is to be restored. It returns the cluster of the file, or else that of this
// machine, which is nil if it has none that can be read.
func (h *hereFlags) knownCluster(cmd *cobra.Command, file *clusterFlags) (*config.Cluster, error) {
	if !cmd.Flags().Changed("file") {
		own, _, _, err := declaration.SalvageLocal(reach.Local{})
		if h.on = h.on || !errors.Is(err, fs.ErrNotExist); h.on {
			return own, nil
		}
	}
	for _, name := range []string{"node-name", "address", "kubernetes", "bundle"} {
		if cmd.Flags().Changed(name) {
			return nil, exit.New(exit.Input, "--"+name+" is for a restore on this very machine, with --here; else the file says it", "")
		}
	}
	c, err := file.load()
	if _, missing := os.Stat(defaultFile); err != nil && !cmd.Flags().Changed("file") && errors.Is(missing, fs.ErrNotExist) {
		return nil, exit.New(exit.Input, defaultFile+" is not here: name the cluster's file with -f, or restore on this very machine, as the only control plane, with --here", "")
	}
	return c, err
}

// target is the cluster that this machine is to be alone, and the name of its node then.
func (h *hereFlags) target(cmd *cobra.Command, file *clusterFlags, from *restore.Options) (*config.Cluster, string, error) {
	if from.Path == "" {
		return nil, "", exit.New(exit.Input, "BACKUP is missing: a restore on this very machine needs its name", "`slipway backup list` shows the backups")
	}
	if err := needRoot("restore"); err != nil {
		return nil, "", err
	}
	var err error
	if h.Bundle, err = absolute(h.Bundle); err != nil {
		return nil, "", err
	}
	h.Archive, h.Identities = from.Path, from.Identities
	c, here, others, err := h.Cluster(cmd.Context())
	if err != nil {
		return nil, "", err
	}
	remembered, err := declaration.LoadTrustedBundles(reach.Local{})
	if err != nil {
		return nil, "", err
	}
	c.TrustedBundles = file.trusted.plus(remembered)
	from.Others = others
	return c, here, nil
}

// note says how it goes on where other machines joined by themselves.
func (h *hereFlags) note(o *ui.Output, p *restore.Plan) {
	if !h.on {
		return
	}
	if p.Copy {
		o.Note("To end the state of a copy you need a cluster file, which `slipway export` writes.")
	}
	if len(p.Gone) > 0 || p.OnlyApplies {
		o.Note("This machine is the only control plane. The others are clean, or made so by `slipway reset`, and join with what `slipway token create --print-join-command --control-plane` prints here.")
	}
	o.Note("Workers that find the endpoint follow by themselves: `kubectl get nodes` shows them. One that does not joins anew: `slipway reset --accept stale-node` on it, `kubectl delete node NAME` here, and join.")
}
