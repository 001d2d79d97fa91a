package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcdBackups() *cobra.Command {
	var flags clusterFlags
	var objects objectFlags
	var whole bool
	var replaces string
	cmd := &cobra.Command{
		Use:   "backups [PLACE]",
		Short: "List archives: time, revision, and whether they are intact",
		Long: `Backups lists archives, newest first, and changes nothing. PLACE is a folder or s3://BUCKET/PREFIX.
Without it, backups lists the places in the cluster file: the directory on every control plane and
the object store of the backup block, and the folder "backups" in the state directory.

Archives in folders are read completely and checked for damage. For archives in an object store,
only the beginning and the end are read, and the list says "not cut off". --whole reads them
completely. To test whether an archive can be restored, run slipway etcd verify.

After a restore, the archives of the original cluster stay. The original may still be running,
because a restored cluster can be a test copy. So scheduled backups count and delete only archives
that this cluster has written. The others are reported at the end, with the ID of their etcd. If
this cluster has replaced the original for good, give --replaces ID: then those archives are
deleted, too, when newer ones are made.

The exit code is 0 even if some archives are damaged.`,
		Example: `  slipway etcd backups -f cluster.hcl
  slipway etcd backups -f cluster.hcl --replaces cdf818194e3a8c32
  slipway etcd backups /mnt/backups -o json
  slipway etcd backups s3://archives/clusters/prod --s3-endpoint s3.example.com --s3-credentials s3-credentials`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			list := &backup.ArchiveList{Archives: []backup.Archive{}}
			if len(args) > 0 && replaces != "" {
				return exit.New(exit.Input, "--replaces is said to a cluster: leave the place out", "")
			}
			if len(args) > 0 {
				s, ok, err := objects.bucket(args[0])
				if err != nil {
					return err
				}
				if !ok {
					s = store.Dir(args[0])
				}
				found, err := schedule.ListArchives(cmd.Context(), s, whole)
				if err != nil {
					return err
				}
				list.Add("", s.Path(""), found, nil)
				return writeArchives(o, list)
			}
			c, here, err := flags.which(cmd)
			if err != nil {
				return err
			}
			if replaces != "" {
				return changeEtcd(cmd, &flags, backup.AdoptArchives(replaces, whole), func(o *ui.Output, list *backup.ArchiveList, failed error) error {
					if failed != nil {
						return failed
					}
					return writeArchives(o, list)
				})
			}
			_, err = followOn(o, c, flags.timeout, "backups", true, viewHere(here), func(r *fleet.Fleet) (err error) {
				list, err = backup.List(cmd.Context(), r, whole)
				return err
			})
			if err != nil {
				return err
			}
			return writeArchives(o, list)
		},
	}
	flags.add(cmd)
	objects.add(cmd)
	cmd.Flags().StringVar(&replaces, "replaces", "", "etcd ID of a cluster that this one has replaced for good: backups may delete its archives")
	cmd.Flags().BoolVar(&whole, "whole", false, "also read archives in object stores completely")
	return cmd
}

// writeArchives shows a list to people, or as JSON.
func writeArchives(o *ui.Output, list *backup.ArchiveList) error {
	return o.Value(list, func(w io.Writer) error {
		var rows [][]string
		for _, a := range list.Archives {
			row := []string{"-", "-", "-", "-", fmt.Sprint(a.Bytes), soundness(a), a.Path}
			if m := a.Manifest; m != nil {
				row[0], row[1], row[2], row[3] = m.Taken.Local().Format("2006-01-02 15:04:05"), m.Cluster.Name, m.Versions.Kubernetes, fmt.Sprint(m.Etcd.Revision)
			}
			if a.InFuture {
				row[5] += "; dated in the future"
			}
			if a.Node != "" {
				row[6] = a.Node + ":" + a.Path
			}
			rows = append(rows, row)
		}
		if len(rows) == 0 {
			fmt.Fprintln(w, "There is no archive.")
		} else if err := o.Table(nil, []string{"Taken", "Cluster", "Kubernetes", "Revision", "Bytes", "Sound", "Archive"}, rows); err != nil {
			return err
		}
		for _, other := range list.Others {
			fmt.Fprintf(w, "%d of them were written by a cluster whose etcd has the ID %s: the one that this cluster was restored from, or a copy. Backups do not delete them. "+
				"If this cluster has taken its place for good: --replaces %s\n", other.Archives, other.Writer, other.Writer)
		}
		for _, p := range list.Unread {
			fmt.Fprintf(w, "Not looked at: %s: %s\n", strings.TrimPrefix(p.Node+":"+p.Place, ":"), p.Error)
		}
		return nil
	})
}

func soundness(a backup.Archive) string {
	said := "not cut off"
	switch {
	case a.Error != "":
		return "no: " + a.Error
	case a.ChecksumOK:
		said = "yes"
	}
	switch {
	case a.Foreign:
		said += "; not signed by this cluster"
	case a.Retired:
		said += "; signed by a retired key"
	}
	return said
}
