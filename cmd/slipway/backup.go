package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

func newBackup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Back up the cluster, and bring it back",
		Long: `A backup is one file with a snapshot of etcd and the cluster's encrypted keys. It does not have the
data in volumes. For scheduled backups, add a backup block to the cluster file.`,
		Example: `  slipway backup create --recipients age1…    save a backup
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

The keys are encrypted to the recipients that you name, or to those in the cluster file's backup
block. Recipients are age keys (age1…, made by age-keygen) or public SSH keys of type ed25519 or
RSA. The private key of a recipient is called the identity. Anyone with the backup and an identity
controls the cluster, so keep them apart. Keep more than one identity: if all are lost, you can
restore the backup only while a control plane or the state directory is left.

The snapshot itself is compressed and not encrypted. By default only Secrets in it are encrypted;
anyone who has the file can read ConfigMaps and everything else.

The backup is signed with the key of the cluster's certificate authority. Create prints the hash of
this authority. Keep it with the identity, not with the backups: if the state directory and the
control planes are lost, only slipway backup restore --ca-hash can tell your backups from forgeries.

PATH is a file, a folder, or s3://BUCKET/PREFIX for an object store. Without PATH, the backup goes
to the folder "backups" in the state directory. Create reads from a follower if there is one, and
changes nothing on the machines. To test the backup, run slipway backup verify. For scheduled
backups, add a backup block to the cluster file.

--keep deletes the oldest backups in that folder or below that prefix afterwards. It deletes
nothing unless the newest has the right checksum. It never touches incomplete backups, those of
other clusters or from before a restore (slipway backup list --help), and other files.`,
		Example: `  slipway backup create -f cluster.hcl --recipients age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
  slipway backup create -f cluster.hcl --recipients-file ~/.ssh/id_ed25519.pub /mnt/backups/
  slipway backup create -f cluster.hcl --recipients-file recipients s3://archives/prod --s3-endpoint s3.example.com --s3-credentials s3-credentials

  # if the backup block of the cluster file names the recipients
  slipway backup create -f cluster.hcl`,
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
	cmd.Flags().StringArrayVar(&recipients, "recipients", nil, "encrypt the keys to this age or SSH public key; can be repeated")
	cmd.Flags().StringArrayVar(&recipientFiles, "recipients-file", nil, "file of recipients, one per line")
	replaceFile.sets(cmd, &overwrite)
	pruneBackups.stores(cmd, &formerEtcd)
	cmd.Flags().IntVar(&keep, "keep", 0, "keep this many backups of this cluster in the same folder, and delete older ones")
	return cmd
}

// declaredRecipients are those of the file's backup block, which are wanted where no flag names any.
func declaredRecipients(c *config.Cluster) (out []archive.Recipient, err error) {
	if c.Backup == nil {
		return nil, errors.New("name at least one recipient, with --recipients age1…, --recipients-file, or in the backup block of the cluster's file: the backup holds the cluster's keys, which are sealed to them. To make one: `age-keygen -o key.txt`")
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
only the beginning and the end are read, and the list says "not cut off". --read-data reads them
completely. To test whether a backup can be restored, run slipway backup verify.

After a restore, the backups of the original cluster stay. The original may still be running,
because a restored cluster can be a test copy. So scheduled backups count and delete only backups
that this cluster has written. With a backup block and without PLACE, list reports the others at the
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
	cmd.Flags().BoolVar(&whole, "read-data", false, "also read backups in object stores completely")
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
			fmt.Fprintln(w, "There is no backup.")
		} else if err := o.Table(nil, []string{"Taken", "Cluster", "Kubernetes", "Revision", "Bytes", "Sound", "Backup"}, rows); err != nil {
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
	said := "not cut off"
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

// mostQuotaGiB is more than any etcd has.
const mostQuotaGiB = 1 << 10

func newBackupVerify() *cobra.Command {
	var identities []string
	var bundlePath, caHash string
	var quota int64
	var trusted trustFlag
	var objects objectFlags
	cmd := &cobra.Command{
		Use:   "verify BACKUP",
		Short: "Test a backup by restoring it and reading every object",
		Long: `Verify restores a backup into a scratch folder, runs the real etcd and kube-apiserver of its
version on it, and reads every object of every resource. With --identity it also decrypts every
Secret. It compares the data with the hash that etcd had when the backup was made, and the number
of objects with the number of keys in etcd. It does not touch a cluster.

--ca-hash proves that the backup is yours: the certificate authority of your cluster has signed it.
Without it, the backup may be intact but forged. Keep the hash away from the backups. slipway backup
create prints it. The hash changes when the CA is rotated: an older
backup needs the older hash.

Verify needs a Linux machine, a bundle of the backup's minor version, and space in TMPDIR: three
times the snapshot and 250 MB, with another 512 MiB to spare. It needs no root and no network. Only
you can use the scratch etcd and API server. A backup at s3://BUCKET/KEY is downloaded first.
All scratch files are deleted at the end, also after Ctrl-C; if verify was killed, the next run
deletes them.

Exit code 0: everything was verified. 1: the backup is bad, or the test failed. 2: everything that
was tested is good, but some things could not be tested, such as the keys without --identity or the
signature without --ca-hash. They are listed.`,
		Example: `  slipway backup verify prod-20261129T020000Z.slipway --identity ~/.config/slipway/backup.key --ca-hash sha256:1234…
  slipway backup verify prod-20261129T020000Z.slipway --identity ~/.ssh/id_ed25519 -o json
  slipway backup verify s3://archives/prod/prod-20261129T020000Z.slipway --s3-endpoint s3.example.com --s3-credentials s3-credentials`,
		Args: asUsed,
		ValidArgsFunction: func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			var usual clusterFlags // verify itself needs no cluster
			cmd := new(cobra.Command)
			usual.addFile(cmd)
			return usual.archives(cmd, args, typed)
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if quota < 1 || quota > mostQuotaGiB {
				return exit.Errorf(exit.Input, "--quota-gib is %d, expected 1 to %d", quota, mostQuotaGiB)
			}
			how := verify.Options{Quota: quota << 30, CAHash: caHash}
			if how.Identities, err = readIdentities(identities); err != nil {
				return err
			}
			file, done, err := objects.fetched(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, done()) }()
			if _, err := os.Stat(file); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			how.Path = file
			feed := o.StartProgress(live.Options{Title: "verify " + filepath.Base(args[0]), Query: true})
			how.Sink, how.FindBundle = feed, bundleOf(bundlePath, trusted)
			report, err := verify.Archive(cmd.Context(), how)
			feed.Close()
			if errors.Is(err, archive.ErrTooLarge) {
				err = fmt.Errorf("%w: if its cluster has a larger quota, and you know who made the backup, give it with --quota-gib", err)
			}
			if errors.Is(err, release.ErrUntrusted) {
				return err
			}
			if err != nil { // a bad archive is this command's result, and no mistake of the user
				return exit.New(exit.Failed, err.Error(), exit.Remedy(err))
			}
			report.Path = args[0]
			if err := o.Value(report, func(w io.Writer) error { return writeProof(o, w, report) }); err != nil {
				return err
			}
			if !report.Complete {
				return quietExit(exit.Changes)
			}
			return nil
		},
	}
	objects.add(cmd)
	trusted.add(cmd)
	cmd.Flags().StringArrayVar(&identities, "identity", nil, "file, pipe or env:NAME with the age identity or SSH private key that opens the backup")
	cmd.Flags().StringVar(&caHash, "ca-hash", "", "hash of the certificate authority that must have signed the backup, sha256:…")
	cmd.Flags().StringVar(&bundlePath, "bundle", "", "the bundle of the backup's version (default: in the working directory, in build or beside the program)")
	cmd.Flags().Int64Var(&quota, "quota-gib", config.MaxEtcdQuota>>30, "quota of the cluster's etcd in GiB, if a flag raised it above the maximum of quota_gib; larger backups are refused")
	_ = cmd.MarkFlagFilename("identity") // fails only for a flag that does not exist
	return cmd
}

// bundleOf opens the bundle for this computer's architecture: the one at path or beside it, or else that of the version.
func bundleOf(path string, trusted []string) func(string) (*bundle.Bundle, error) {
	return func(version string) (*bundle.Bundle, error) {
		if path == "" {
			self, err := os.Executable()
			if err != nil {
				return nil, err
			}
			if path, err = findSameMinor(self, version); err != nil {
				return nil, err
			}
		}
		local, err := bundle.FindBeside(path, runtime.GOARCH)
		if err != nil {
			return nil, err
		}
		return bundle.OpenTrusted(local, trusted)
	}
}

// findSameMinor finds the bundle of a version, or else the newest one of its minor version.
func findSameMinor(self, version string) (string, error) {
	bundles, err := bundle.List(".", self, runtime.GOARCH)
	if err != nil {
		return "", err
	}
	maps.DeleteFunc(bundles, func(v, _ string) bool { return !kubeversion.SameMinor(v, version) })
	if len(bundles) > 0 && bundles[version] == "" {
		version = slices.MaxFunc(slices.Collect(maps.Keys(bundles)), kubeversion.Compare)
	}
	return bundle.Find(".", self, version, runtime.GOARCH)
}

// writeProof shows a report to people.
func writeProof(o *ui.Output, w io.Writer, r *verify.Report) error {
	m := r.Manifest
	fmt.Fprintf(w, "%s\ncluster %s (%s), Kubernetes %s, etcd %s, taken %s (%s ago) from %s at revision %d\n",
		r.Path, m.Cluster.Name, m.Cluster.ID, m.Versions.Kubernetes, m.Versions.Etcd, m.Taken.Local().Format("2006-01-02 15:04:05 MST"),
		time.Duration(r.Age)*time.Second, m.Node, m.Etcd.Revision)
	fmt.Fprintf(w, "%d bytes, of which the snapshot unpacks to %d\n\n", r.Bytes, m.Snapshot.Size)
	rows := [][]string{}
	for _, s := range r.Steps {
		rows = append(rows, []string{s.What, fmt.Sprintf("%.1f s", s.Seconds), s.Found})
	}
	if err := o.Table(nil, []string{"Step", "Took", "Found"}, rows); err != nil {
		return err
	}
	if len(r.Resources) > 0 {
		fmt.Fprintln(w)
		rows = rows[:0]
		for _, c := range r.Resources {
			rows = append(rows, []string{c.Resource, fmt.Sprint(c.Objects)})
		}
		if err := o.Table(nil, []string{"Resource", "Objects"}, rows); err != nil {
			return err
		}
	}
	fmt.Fprintln(w)
	for _, n := range r.Notes {
		fmt.Fprintln(w, n)
	}
	for _, open := range r.Unverified {
		fmt.Fprintln(w, "Not proven:", open)
	}
	verdict := "Proven"
	if !r.Complete {
		verdict = "Not all of it is proven; the rest holds"
	}
	_, err := fmt.Fprintf(w, "%s, in %.1f s.\n", verdict, r.Seconds)
	return err
}
