package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

func newEtcdBackup() *cobra.Command {
	var flags clusterFlags
	var objects objectFlags
	var recipients, recipientFiles []string
	var force bool
	var keep int
	cmd := &cobra.Command{
		Use:   "backup [PATH]",
		Short: "Save an archive from which the cluster can be restored",
		Long: `Backup writes one file with everything that you need to restore the cluster: a snapshot of etcd, the
cluster's declaration, and its certificate authorities and keys. A snapshot alone is not enough,
because Secrets in it are encrypted with a key that is only on the control planes and in your state
directory. The file has mode 0600, and is written completely or not at all.

The keys are encrypted to the recipients that you name, or to those in the cluster file's backup
block. Recipients are age keys (age1…, made by age-keygen) or public SSH keys of type ed25519 or
RSA. The private key of a recipient is called the identity. Whoever has the archive and an identity
controls the cluster, so keep them apart. Keep more than one identity: if all are lost, you can
restore the archive only while a control plane or the state directory is left.

The snapshot itself is compressed and not encrypted. Only Secrets in it are encrypted; whoever gets
the file can read ConfigMaps and everything else.

The archive is signed with the key of the cluster's certificate authority. Backup prints the hash of
this authority. Keep it with the identity, not with the archives: if the state directory is lost,
only slipway restore --ca-hash can tell your archives from forged ones.

PATH is a file, a folder, or s3://BUCKET/PREFIX for an object store. Without PATH, the archive goes
to the folder "backups" in the state directory. Backup works over SSH, reads from a follower if
there is one, and changes nothing on the machines. To test the archive, run slipway etcd verify. For
scheduled backups, add a backup block to the cluster file.

--keep deletes the oldest archives in that folder or below that prefix afterwards. It counts and
deletes only complete archives that this cluster has written. It never touches damaged archives,
those of other clusters or from before a restore (slipway etcd backups --help), and other files.`,
		Example: `  slipway etcd backup -f cluster.hcl --recipient age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
  slipway etcd backup -f cluster.hcl --recipients-file ~/.ssh/id_ed25519.pub /mnt/backups/
  slipway etcd backup -f cluster.hcl --recipients-file recipients s3://archives/prod --s3-endpoint s3.example.com --s3-credentials s3-credentials

  # if the backup block of the cluster file names the recipients
  slipway etcd backup -f cluster.hcl`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if keep < 0 || keep == 0 && cmd.Flags().Changed("keep") {
				return exit.Errorf(exit.Input, "--keep is %d: at least one archive must be kept", keep)
			}
			how := backup.Options{Force: force, Keep: keep, Slipway: thisVersion(nil).Version}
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
				if ok && force {
					return exit.New(exit.Input, "--force replaces files: in an object store every archive gets a name of its own", "")
				}
			}
			c, here, err := flags.which(cmd)
			if err != nil {
				return err
			}
			if len(how.Recipients) == 0 {
				if how.Recipients, err = declaredRecipients(c); err != nil {
					return exit.Wrap(err).WithCode(exit.Input)
				}
			}
			var made *backup.Result
			_, err = followOn(o, c, flags.timeout, "backup", true, viewHere(here), func(r *fleet.Fleet) (err error) {
				made, err = backup.Create(cmd.Context(), r, how)
				return err
			})
			if err != nil {
				return err
			}
			return o.Value(made, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s\n%d bytes, cluster %s as of %s, revision %d, from %s\n", made.Path, made.Bytes,
					made.Manifest.Cluster.Name, made.Manifest.Taken.Local().Format("2006-01-02 15:04:05 MST"), made.Manifest.Etcd.Revision, made.Manifest.Node)
				fmt.Fprintf(w, "signed by the cluster's authority, %s: keep this hash beside your identity, away from archives; it proves who made them. It changes when the CA is rotated\n", made.Manifest.SignedBy())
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
	flags.add(cmd)
	objects.add(cmd)
	cmd.Flags().StringArrayVar(&recipients, "recipient", nil, "encrypt the keys to this age or SSH public key; can be given more than once")
	cmd.Flags().StringArrayVar(&recipientFiles, "recipients-file", nil, "file of recipients, one per line")
	cmd.Flags().BoolVar(&force, "force", false, "replace PATH if it exists")
	cmd.Flags().IntVar(&keep, "keep", 0, "keep this many archives of this cluster in the same folder, and delete older ones")
	return cmd
}

// declaredRecipients are those of the file's backup block, which are wanted where no flag names any.
func declaredRecipients(c *config.Cluster) (out []archive.Recipient, err error) {
	if c.Backup == nil {
		return nil, errors.New("name at least one recipient, with --recipient age1…, --recipients-file, or in the backup block of the cluster's file: the archive holds the cluster's keys, which are sealed to them. To make one: age-keygen -o key.txt")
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
			return nil, fmt.Errorf("--recipient: %w", err)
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
