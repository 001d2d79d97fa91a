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
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
	"github.com/slipway/slipway/pki"
)

// mostQuotaGiB is more than any etcd has.
const mostQuotaGiB = 1 << 10

func newBackupVerify() *cobra.Command {
	var identities []string
	var bundlePath, caHash string
	var quota int64
	var flags clusterFlags
	var objects objectFlags
	cmd := &cobra.Command{
		Use:   "verify BACKUP",
		Short: "Test a backup by restoring it and reading every object",
		Long: `Verify restores a backup into a scratch folder, runs the real etcd and kube-apiserver of its
version on it, reads every object of every resource, and decrypts every Secret. It compares the data
with the hash that etcd had when the backup was made, and the number of objects with the number of
keys in etcd. It changes no cluster.

With the cluster file, verify finds the backup's key in the state directory or on the control planes,
and knows the certificate authority that must have signed it. Without, give --identity and
--ca-hash, or the backup may be intact but forged. slipway backup create prints the hash. It changes
when the CA is rotated: an older backup needs the older hash.

With --bundle of the next minor version, verify rehearses that upgrade: the new programs must take
the settings in the backup, and read all its data. With the old bundle beside it, verify also says
whether the upgrade can be rolled back.

Verify needs a Linux machine, a bundle of the backup's minor version, and space in TMPDIR: three
times the snapshot and 250 MB, with another 512 MiB to spare. It needs no root and no network. Only
you can use the scratch etcd and API server. A backup at s3://BUCKET/KEY is downloaded first.
All scratch files are deleted at the end, also after Ctrl-C; if verify was killed, the next run
deletes them.

Exit code 0: everything was verified. 1: the backup is bad, or the test failed. 2: everything that
was tested is good, but some things could not be tested, such as the data without a key or the
signer without the cluster or --ca-hash. They are listed.`,
		Example: `  slipway backup verify prod-20261129T020000Z.slipway
  slipway backup verify prod-20261129T020000Z.slipway --identity ~/.config/slipway/backup.key --ca-hash sha256:1234…
  slipway backup verify prod-20261129T020000Z.slipway --identity ~/.ssh/id_ed25519 -o json
  slipway backup verify s3://archives/prod/prod-20261129T020000Z.slipway --s3-endpoint s3.example.com --s3-credentials s3-credentials`,
		Args:              asUsed,
		ValidArgsFunction: flags.archives,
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
			if len(identities) == 0 || flags.named() {
				if how.Certs, err = keysOfBackup(cmd, &flags, file); err != nil {
					return err
				}
			}
			feed := o.StartProgress(live.Options{Title: "verify " + filepath.Base(args[0]), Query: true})
			how.Sink, how.FindBundle = feed, bundleOf(bundlePath, flags.trusted)
			how.FindOwnBundle = bundleIn(filepath.Dir(bundlePath), flags.trusted)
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
	flags.addFile(cmd)
	cmd.Flags().StringArrayVar(&identities, "identity", nil, "file, pipe or env:NAME with the age identity or SSH private key that opens the backup")
	cmd.Flags().StringVar(&caHash, "ca-hash", "", "hash of the certificate authority that must have signed the backup, sha256:…")
	cmd.Flags().StringVar(&bundlePath, "bundle", "", "the bundle of the backup's version, or of the next one (default: in the working directory, in build or beside the program)")
	cmd.Flags().Int64Var(&quota, "quota-gib", config.MaxEtcdQuota>>30, "quota of the cluster's etcd in GiB, if a flag raised it above the maximum of quota_gib; larger backups are refused")
	_ = cmd.MarkFlagFilename("identity") // fails only for a flag that does not exist
	return cmd
}

// keysOfBackup returns the keys of the cluster that the backup at file may be of, or nil. A backup can be verified in part
// without them, so only a cluster file that is named and cannot be read is an error.
func keysOfBackup(cmd *cobra.Command, flags *clusterFlags, file string) (keys *pki.Set, _ error) {
	var unfound error
	flags.noSSHFiles = true // the state directory may be enough
	err := onCluster(cmd, flags, func(via *reach.Reach) error {
		unfound = backup.FindKeys(cmd.Context(), via, file)
		keys = via.Certs
		return nil
	})
	if err != nil && flags.named() {
		return nil, err
	}
	if err != nil && safefile.Exists(defaultFile) {
		unfound = err
	}
	if _, isDamaged := errors.AsType[*archive.DamagedError](unfound); unfound != nil && !isDamaged {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: the cluster's key was not found:", sanitize.Line(unfound.Error()))
	}
	return keys, nil
}

// bundleOf opens the bundle for this computer's architecture: the one at path or beside it, or else that of the version.
func bundleOf(path string, trusted []string) func(string) (*bundle.Bundle, error) {
	if path == "" {
		return bundleIn(".", trusted)
	}
	return func(string) (*bundle.Bundle, error) {
		local, err := bundle.FindBeside(path, runtime.GOARCH)
		if err != nil {
			return nil, err
		}
		return bundle.OpenTrusted(local, trusted)
	}
}

// bundleIn opens the bundle of a version for this computer's architecture. It looks in dir, and in the usual places.
func bundleIn(dir string, trusted []string) func(string) (*bundle.Bundle, error) {
	return func(version string) (*bundle.Bundle, error) {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		path, err := findSameMinor(dir, self, version)
		if err != nil {
			return nil, err
		}
		return bundle.OpenTrusted(path, trusted)
	}
}

// findSameMinor finds the bundle of a version, or else the newest one of its minor version.
func findSameMinor(dir, self, version string) (string, error) {
	bundles, err := bundle.List(dir, self, runtime.GOARCH)
	if err != nil {
		return "", err
	}
	maps.DeleteFunc(bundles, func(v, _ string) bool { return !kubeversion.SameMinor(v, version) })
	if len(bundles) > 0 && bundles[version] == "" {
		version = slices.MaxFunc(slices.Collect(maps.Keys(bundles)), kubeversion.Compare)
	}
	return bundle.Find(dir, self, version, runtime.GOARCH)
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
	for _, sentence := range slices.Concat(r.Rehearsal.Findings(), r.Rehearsal.Warnings()) {
		fmt.Fprintln(w, sentence+".")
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
