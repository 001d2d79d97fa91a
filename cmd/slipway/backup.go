package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/look"
	"github.com/slipway/slipway/pki"
)

func newBackup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Back up the cluster, and bring it back",
		Long: `A backup is one encrypted file with a snapshot of etcd and the cluster's keys. It does not have the
data in volumes. The control planes make one daily; the backup block of the cluster file changes that.`,
		Example: `  slipway backup create                       save a backup
  slipway backup list                         list them
  slipway backup verify BACKUP                test one by restoring it on this computer
  slipway backup restore BACKUP               restore the whole cluster
  slipway backup undelete -n shop             bring back one namespace`,
	}
	cmd.AddCommand(newBackupCreate(), newBackupList(), newBackupVerify(), newBackupShow(), newBackupDiff(), newRestore(), newUndelete())
	return cmd
}

func newBackupCreate() *cobra.Command {
	var flags clusterFlags
	var objects objectFlags
	var recipients, recipientFiles []string
	var formerEtcd string
	var overwrite bool
	var keep int
	cmd := &cobra.Command{
		Use:   "create [PATH]",
		Short: "Save a backup, from which the cluster can be restored",
		Long: `Create writes one file from which you can restore the cluster. It holds a snapshot of etcd, the
cluster's declaration, and its certificate authorities and keys. A snapshot alone is not enough,
because Secrets in it are encrypted with a key that is only on the control planes and in your state
directory. The file has mode 0600, and is written completely or not at all.

The backup is encrypted with age: to the cluster's backup key, which the control planes and the
state directory have, and to the recipients that you name, or those in the cluster file's backup
block. You must name one if your state directory does not hold the cluster's keys, as on a control
plane of a cluster made by hand. Recipients are age keys (age1…, made by age-keygen) or public SSH
keys of type ed25519 or RSA. The private key of a recipient is called the identity. Anyone with the
backup and an identity controls the cluster, so keep them apart.

The backup is signed with the key of the cluster's certificate authority. Create prints the hash of
this authority. Keep it with the identity, not with the backups: if the state directory and the
control planes are lost, only slipway backup restore --ca-hash can tell your backups from forgeries.

PATH is a file, a folder, or s3://BUCKET/PREFIX for an object store. Without PATH, the backup goes
to the folder "backups" in the state directory. Create reads from a follower if there is one, and
changes nothing on the machines. While it works, it needs room for etcd's database in the state
directory. To test the backup, run slipway backup verify.

--keep deletes the oldest backups in that folder or below that prefix afterwards. It deletes
nothing unless the newest has the right checksum. It never touches incomplete backups, those of
other clusters or from before a restore (slipway backup list --help), and other files.`,
		Example: `  slipway backup create -f cluster.hcl
  slipway backup create -f cluster.hcl --recipients age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
  slipway backup create -f cluster.hcl --recipients-file ~/.ssh/id_ed25519.pub /mnt/backups/
  slipway backup create -f cluster.hcl --recipients-file recipients s3://archives/prod --s3-endpoint s3.example.com --s3-credentials s3-credentials`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			if keep < 0 || keep == 0 && cmd.Flags().Changed("keep") {
				return exit.Errorf(exit.Input, "--keep is %d: at least one backup must be kept", keep)
			}
			how := backup.Options{Force: overwrite, Keep: keep, Slipway: thisVersion(nil).Version}
			var err error
			if how.Recipients, err = readRecipients(recipients, recipientFiles); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if len(args) > 0 {
				var ok bool
				if how.Store, ok, err = objects.bucket(args[0]); err != nil {
					return err
				}
				if !ok {
					how.Path = args[0]
				}
			}
			if err := checkFileOrFolder(backupOutput(), how.Path); err != nil {
				return err
			}
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			if len(how.Recipients) == 0 {
				if how.Recipients, err = declaredRecipients(r.cluster); err != nil {
					return exit.Wrap(err).WithCode(exit.Input)
				}
			}
			r.query = true
			var shown previews
			if formerEtcd != "" {
				if _, err := operate(r, backup.AdoptArchives(formerEtcd), nil); shown.next(err) != nil {
					return err
				}
			}
			r.options.ReadOnly = true
			p, err := operate(r, backup.Operation(how), nil)
			if err != nil {
				return err
			}
			made := p.Value
			return r.out.Value(made, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s\n%d bytes, cluster %s as of %s, revision %d, from %s\n", made.Path, made.Bytes,
					made.Manifest.Cluster.Name, made.Manifest.Taken.Local().Format("2006-01-02 15:04:05 MST"), made.Manifest.Etcd.Revision, made.Manifest.Node)
				fmt.Fprintf(w, "signed by the cluster's authority, %s: keep this hash beside your identity, away from backups; it proves who made them. It changes when the CA is rotated\n", made.Manifest.SignedBy())
				for _, path := range made.Deleted {
					fmt.Fprintf(w, "deleted %s\n", path)
				}
				if made.NotPruned != "" {
					fmt.Fprintln(w, made.NotPruned)
				}
				return err
			})
		},
	}
	flags.addChange(cmd)
	objects.add(cmd)
	cmd.Flags().StringArrayVar(&recipients, "recipients", nil, "also encrypt the backup to this age or SSH public key; can be repeated")
	cmd.Flags().StringArrayVar(&recipientFiles, "recipients-file", nil, "file of recipients, one per line")
	replaceFile.sets(cmd, &overwrite)
	pruneBackups.stores(cmd, &formerEtcd)
	cmd.Flags().IntVar(&keep, "keep", 0, "keep this many backups of this cluster in the same folder, and delete older ones")
	return cmd
}

// declaredRecipients are those of the file's backup block, which are wanted where no flag names any.
func declaredRecipients(c *config.Cluster) (out []archive.Recipient, err error) {
	if c.Backup == nil {
		return nil, nil
	}
	for _, text := range c.Backup.Recipients {
		r, err := archive.ParseRecipient(text)
		if err != nil {
			return nil, fmt.Errorf("recipients of the backup block: %w", err)
		}
		out = append(out, r)
	}
	return out, nil
}

// readRecipients gathers those of the flags.
func readRecipients(texts, files []string) ([]archive.Recipient, error) {
	var out []archive.Recipient
	for _, text := range texts {
		r, err := archive.ParseRecipient(text)
		if err != nil {
			return nil, exit.Errorf(exit.Input, "--recipients: %w", err).WithRemedy("a file of keys is given with --recipients-file")
		}
		out = append(out, r)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("--recipients-file: %w", err)
		}
		found, err := archive.ParseRecipients(string(text))
		if err != nil {
			return nil, fmt.Errorf("--recipients-file %s: %w", file, err)
		}
		out = append(out, found...)
	}
	return out, nil
}

func newBackupList() *cobra.Command {
	var flags clusterFlags
	var objects objectFlags
	var whole bool
	cmd := &cobra.Command{
		Use:   "list [PLACE]",
		Short: "List backups: time, revision, and whether they are intact",
		Long: `List shows the backups, newest first, and changes nothing. PLACE is a folder or s3://BUCKET/PREFIX.
Without PLACE, list reads the places in the cluster file: the directory on every control plane and
the object store of the backup block, and the folder "backups" in the state directory.

Backups in folders are read completely and checked for damage. For backups in an object store,
only the beginning and the end are read, and the list says "unchecked". --read-data reads them
completely. To test whether a backup can be restored, run slipway backup verify.

After a restore, the backups of the original cluster stay. The original may still be running,
because a restored cluster can be a test copy. So scheduled backups count and delete only backups
that this cluster has written. Without PLACE, list reports the others at the
end, with the ID of their etcd. If this cluster has replaced the original for good, run
slipway backup create --accept prune-backups=ID: then those backups are deleted, too, when newer
ones are made.

The exit code is 0 even if some backups are damaged.`,
		Example: `  slipway backup list -f cluster.hcl
  slipway backup list /mnt/backups -o json
  slipway backup list s3://archives/clusters/prod --s3-endpoint s3.example.com --s3-credentials s3-credentials`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			list := &backup.ArchiveList{Archives: []backup.Archive{}}
			if len(args) > 0 {
				s, ok, err := objects.bucket(args[0])
				if err != nil {
					return err
				}
				if !ok {
					s = store.Dir(args[0])
				}
				found, err := schedule.ListArchives(cmd.Context(), s, whole, flags.storedKeys(cmd).BackupIdentities()...)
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
			_, err = followOn(o, c, flags.timeout, "backups", true, viewHere(here), func(via *reach.Reach) (err error) {
				list, err = backup.List(cmd.Context(), via, whole)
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
	cmd.Flags().BoolVar(&whole, "read-data", false, "also read backups in object stores completely")
	return cmd
}

// storedKeys returns the keys in the state directory, or nil if there is no cluster file or no key. It connects nowhere.
func (f *clusterFlags) storedKeys(cmd *cobra.Command) (keys *pki.Set) {
	f.noSSHFiles = true
	_ = onCluster(cmd, f, func(via *reach.Reach) (err error) { // a place can be listed without its cluster
		keys, err = via.ReadStoredCerts()
		return err
	})
	return keys
}

// writeArchives shows a list to people, or as JSON.
func writeArchives(o *ui.Output, list *backup.ArchiveList) error {
	return o.Value(list, func(w io.Writer) error {
		var rows [][]string
		for _, a := range list.Archives {
			row := []string{"-", "-", "-", "-", look.Bytes(a.Bytes), soundness(a), a.Path}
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
			fmt.Fprintln(w, "There is no backup.")
		} else if err := o.Table(nil, []string{"Taken", "Cluster", "Kubernetes", "Revision", "Size", "Sound", "Backup"}, rows); err != nil {
			return err
		}
		for _, other := range list.Others {
			fmt.Fprint(w, o.Call.Text(fmt.Sprintf("%d of them were written by a cluster whose etcd has the ID %s: the one that this cluster was restored from, or a copy. Backups do not delete them. "+
				"If this cluster has taken its place for good: `slipway backup create --accept prune-backups=%s`\n", other.Archives, other.Writer, other.Writer)))
		}
		for _, p := range list.Unread {
			fmt.Fprintf(w, "Not looked at: %s: %s\n", strings.TrimPrefix(p.Node+":"+p.Place, ":"), p.Error)
		}
		return nil
	})
}

func soundness(a backup.Archive) string {
	said := "unchecked"
	switch {
	case a.Error != "":
		return "no: " + a.Error
	case a.Flaw != "":
		said = "with a cluster file: " + a.Flaw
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
