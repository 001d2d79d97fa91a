package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
	"github.com/slipway/slipway/internal/ui/look"
)

const archiveHelp = `

BACKUP is a file, s3://BUCKET/KEY, or a name that backup list shows. The values of Secrets are
shown as hashes, which can be compared only within one run. Nothing is changed.`

func newBackupShow() *cobra.Command {
	var f archiveFlags
	cmd := &cobra.Command{
		Use:   "show BACKUP [KIND/NAME…]",
		Short: "List or print the objects in a backup",
		Long:  "Show lists the objects in a backup. With -o yaml or -o json it prints them." + archiveHelp,
		Example: `  slipway backup show prod-20261129T020000Z.slipway -n shop
  slipway backup show prod-20261129T020000Z.slipway -n shop deployment/web -o yaml`,
		Args: asUsed, ValidArgsFunction: f.archives,
	}
	secrets := f.addViewing(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return f.with(cmd, false, func(o *ui.Output) error { return f.show(cmd.Context(), o, args[0], args[1:], secrets()) })
	}
	return cmd
}

// show lists or prints the named objects of the backup at place, or all.
func (f *archiveFlags) show(ctx context.Context, o *ui.Output, place string, names []string, secrets *undelete.Redactor) (err error) {
	past, err := f.open(ctx, o, place)
	defer func() { err = errors.Join(err, past.Close()) }()
	if err != nil {
		return err
	}
	feed := o.StartProgress(live.Options{Title: "list the objects", Query: true})
	listing, err := undelete.List(ctx, past.Source, undelete.Selection{Namespace: f.namespace, Names: names}, feed)
	feed.Close()
	if err == nil {
		err = printListing(ctx, o, listing, len(names) == 1 && strings.Contains(names[0], "/"), secrets)
	}
	return errors.Join(err, unreadKinds(listing.Unread))
}

// printListing prints a table, or the whole objects for programs. If isOne is set, a single object stands without a list.
func printListing(ctx context.Context, o *ui.Output, l *undelete.Listing, isOne bool, secrets *undelete.Redactor) error {
	each := func(print func(any) error) error {
		return l.Each(ctx, func(object *undelete.Object) error { return print(secrets.Redact(object)) })
	}
	if isOne && len(l.Kinds) == 1 && !o.IsText() {
		return each(func(object any) error { return o.Value(object, nil) })
	}
	if !o.IsText() {
		return o.ObjectList(each)
	}
	return o.LongTable([]string{"kind", "namespace", "name", "created"}, func(yield func([]string) bool) {
		for _, k := range l.Kinds {
			for _, object := range k.Objects {
				if !yield([]string{k.Kind, object.Namespace, look.OneLine(object.Name), time.Unix(object.Created, 0).Format(time.DateTime)}) {
					return
				}
			}
		}
	})
}

func newBackupDiff() *cobra.Command {
	var f archiveFlags
	cmd := &cobra.Command{
		Use:   "diff BACKUP [BACKUP]",
		Short: "Show what has changed since a backup, or between two",
		Long: `Diff shows which objects were created, changed and deleted. It leaves out status, Nodes, Leases,
finished Jobs, and most of what Kubernetes makes itself, such as the pods of Deployments. Exit code
2 if there are differences.` + archiveHelp,
		Example: "  slipway backup diff prod-20261129T020000Z.slipway -n shop",
		Args:    asUsed, ValidArgsFunction: f.archives,
	}
	secrets := f.addViewing(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return f.with(cmd, len(args) == 1, func(o *ui.Output) error { return f.diff(cmd.Context(), o, args, secrets()) })
	}
	return cmd
}

// diff prints what differs between the backups at places, or between the only one and the cluster.
func (f *archiveFlags) diff(ctx context.Context, o *ui.Output, places []string, secrets *undelete.Redactor) (err error) {
	var sources []undelete.Source
	for _, place := range places {
		opened, failed := f.open(ctx, o, place)
		defer func() { err = errors.Join(err, opened.Close()) }()
		if failed != nil {
			return failed
		}
		sources = append(sources, opened.Source)
	}
	if len(sources) == 1 {
		now, err := f.live(ctx)
		if err != nil {
			return err
		}
		sources = append(sources, now)
	}
	selected := undelete.Selection{Namespace: f.namespace}
	before, after, err := compare(ctx, o, undelete.Comparison{Before: sources[0], After: sources[1], Selection: selected, Created: true})
	if err != nil {
		return err
	}
	found := undelete.Diff(before, after, selected, secrets)
	if err := errors.Join(o.Differences(found), unreadKinds(before.Unread()), unreadKinds(after.Unread())); err != nil || len(found) == 0 {
		return err
	}
	return quietExit(exit.Changes)
}

func unreadKinds(kinds []string) error {
	if len(kinds) > 0 {
		return errors.New("some kinds could not be read: " + strings.Join(kinds, "; "))
	}
	return nil
}

// addViewing adds the flags of show and diff. secrets tells how Secrets are to be shown.
func (f *archiveFlags) addViewing(cmd *cobra.Command) (secrets func() *undelete.Redactor) {
	f.add(cmd)
	f.addKeys(cmd)
	plain := cmd.Flags().Bool("show-secrets", false, "show the values of Secrets")
	return func() *undelete.Redactor {
		if *plain {
			return nil
		}
		return undelete.NewRedactor()
	}
}

// archiveFlags are those of the verbs that read objects out of archives.
type archiveFlags struct {
	clusterFlags
	objects    objectFlags
	reader     backup.Reader
	namespace  string
	identities []string
	bundle     string
	exclusive  bool        // the command needs the state directory for itself
	events     event.Relay // the reach's sink: the progress display while there is one, or else the log
}

func (f *archiveFlags) add(cmd *cobra.Command) {
	f.addFile(cmd)
	f.objects.add(cmd)
	flags := cmd.Flags()
	flags.StringVarP(&f.namespace, "namespace", "n", "", "only this namespace")
	flags.StringVar(&f.bundle, "bundle", "", "the bundle whose programs read the backup (default: the cluster's)")
	unprovenBackup.sets(cmd, &f.reader.Trust)
	retiredKey.sets(cmd, &f.reader.TrustRetired)
}

// addKeys adds the flags with which an archive is read without its cluster.
func (f *archiveFlags) addKeys(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.identities, "identity", nil, "file, pipe or env:NAME with the key that opens the backup; then reading it needs no cluster file")
	cmd.Flags().StringVar(&f.reader.CAHash, "ca-hash", "", "hash of the certificate authority that must have signed the backup, sha256:…")
}

// with calls work with the cluster, if it is needed: for itself, or for its keys.
func (f *archiveFlags) with(cmd *cobra.Command, needsCluster bool, work func(*ui.Output) error) error {
	o, err := output(cmd)
	if err != nil {
		return err
	}
	if f.reader.Identities, err = readIdentities(f.identities); err != nil {
		return err
	}
	if !needsCluster && len(f.identities) > 0 {
		return work(o)
	}
	f.events.Default = logOf(cmd).orDiscard()
	err = onClusterWith(cmd, &f.clusterFlags, !f.exclusive, &f.events, func(via *reach.Reach) error {
		f.reader.Via = via
		return work(o)
	})
	lacksFile := errors.As(err, new(*hclfile.Error)) && len(f.files) == 0 && !safefile.Exists(defaultFile)
	if lacksFile && !needsCluster {
		return exit.New(exit.Input, defaultFile+" is not here, so there is no key that opens the backup",
			"name the cluster's file with -f, or a recipient's key with --identity")
	}
	return err
}

func readIdentities(paths []string) (all []archive.Identity, err error) {
	for _, file := range paths {
		found, err := archive.ReadIdentities(file)
		if err != nil {
			return nil, exit.Errorf(exit.Input, "--identity: %w", err)
		}
		all = append(all, found...)
	}
	return all, nil
}
