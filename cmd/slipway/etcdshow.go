package main

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

const archiveHelp = `

ARCHIVE is a file, s3://BUCKET/KEY, or a name from slipway etcd backups. The values of Secrets are
shown as hashes, which can be compared only within one run. Nothing is changed.`

func newEtcdShow() *cobra.Command {
	var f archiveFlags
	cmd := &cobra.Command{
		Use:   "show ARCHIVE [KIND/NAME…]",
		Short: "List or print the objects in an archive",
		Long:  "Show lists the objects in an archive. With -o yaml or -o json it prints them." + archiveHelp,
		Example: `  slipway etcd show prod-20261129T020000Z.slipway -n shop
  slipway etcd show prod-20261129T020000Z.slipway -n shop deployment/web -o yaml`,
		Args: asUsed, ValidArgsFunction: f.archives,
	}
	secrets := f.addViewing(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return f.with(cmd, false, func(o *ui.Output) error {
			past, err := f.read(cmd.Context(), o, args[0])
			if err != nil {
				return err
			}
			set, hasher := undelete.NewSet(past.Contents), secrets()
			chosen, err := undelete.Selection{Namespace: f.reader.Namespace, Names: args[1:]}.Filter(set)
			if err != nil {
				return errors.Join(err, unreadKinds(set))
			}
			var items []any
			var rows [][]string
			for _, c := range chosen {
				items = append(items, hasher.Redact(c))
				rows = append(rows, []string{c.GetKind(), c.GetNamespace(), c.GetName(), c.GetCreationTimestamp().Format(time.DateTime)})
			}
			var document any = map[string]any{"apiVersion": "v1", "kind": "List", "items": items}
			if len(items) == 1 && len(args) == 2 && strings.Contains(args[1], "/") {
				document = items[0]
			}
			return cmp.Or(o.Table(document, []string{"kind", "namespace", "name", "created"}, rows), unreadKinds(set))
		})
	}
	return cmd
}

func newEtcdDiff() *cobra.Command {
	var f archiveFlags
	cmd := &cobra.Command{
		Use:   "diff ARCHIVE [ARCHIVE]",
		Short: "Show what has changed since an archive, or between two",
		Long: `Diff shows which objects were created, changed and deleted. It leaves out status, and what
controllers make, such as the pods of Deployments. Exit code 2 if there are differences.` + archiveHelp,
		Example: "  slipway etcd diff prod-20261129T020000Z.slipway -n shop",
		Args:    asUsed, ValidArgsFunction: f.archives,
	}
	secrets := f.addViewing(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return f.with(cmd, len(args) == 1, func(o *ui.Output) error {
			past, err := f.read(cmd.Context(), o, args[0])
			later := new(backup.ArchivedObjects)
			if err == nil && len(args) == 1 {
				_, later.Contents, err = f.readLive(cmd.Context(), past)
			} else if err == nil {
				later, err = f.read(cmd.Context(), o, args[1])
			}
			if err != nil {
				return err
			}
			before, after := undelete.NewSet(past.Contents), undelete.NewSet(later.Contents)
			found := undelete.Diff(before, after, undelete.Selection{Namespace: f.reader.Namespace}, secrets())
			if err := errors.Join(o.Differences(found), unreadKinds(before), unreadKinds(after)); err != nil || len(found) == 0 {
				return err
			}
			return quietExit(exit.Changes)
		})
	}
	return cmd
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

func unreadKinds(s *undelete.Set) error {
	if kinds := s.Unread(); len(kinds) > 0 {
		return errors.New("some kinds could not be read: " + strings.Join(kinds, "; "))
	}
	return nil
}
