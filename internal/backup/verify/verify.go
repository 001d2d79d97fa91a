// Package verify checks that a backup archive can be restored. It restores the snapshot into a temporary etcd, starts
// an API server of the archive's version, and reads every object back. With the next version's programs, that is the
// rehearsal of an upgrade.
package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// Options configures [Archive] and [Serve].
type Options struct {
	Path       string             // the archive
	Identities []archive.Identity // open the archive; optional
	// Certs are the keys of the cluster that the archive may be of; optional. They know its signer, and open it if
	// Identities is empty.
	Certs *pki.Set
	// Keys holds the contents of pki.ArchivedPaths on this machine. They take the place of Certs, and the archive must be
	// of their cluster. Without Identities, they also decrypt the Secrets of an archive that is not encrypted whole.
	Keys map[string][]byte
	// CAHash is the pki.Set.CAHash of the CA that must have signed the archive. If it is empty, any CA that Certs or Keys
	// know will do. Without those, the signer stays unverified.
	CAHash string
	// FindBundle opens the bundle that provides etcd and the API server for a Kubernetes version.
	FindBundle func(kubernetes string) (*bundle.Bundle, error)
	// FindOwnBundle is optional. With it, FindBundle may open the next minor version, and [Archive] then rehearses that
	// upgrade. The forecast of its rollback needs the archive's own version, too.
	FindOwnBundle func(kubernetes string) (*bundle.Bundle, error)
	// Programs is a directory with installed programs, as on a control plane. If it is set, FindBundle is not called.
	Programs string
	Temp     string // parent of the temporary directory; "" for the system's
	Quota    int64  // etcd's quota in bytes; a snapshot that exceeds it is not unpacked
	Sink     event.Sink
}

// prefix starts the names of temporary directories. A run deletes those that killed runs have left.
const prefix = "slipway-verify-"

// run holds the state of one verification.
type run struct {
	Options
	archive    *archive.Archive
	report     *Report
	dir        *scratch.Dir
	keys       map[string][]byte // nil without an identity and without Keys
	encryption []byte            // takes the place of the EncryptionConfiguration in keys, if those have a keyring
	signer     pki.CAStatus      // what keys say of the CA that has signed the archive
	cluster    *config.Cluster
	version    string             // of Kubernetes, whose programs run
	sum        string             // that the file must have; "" for any
	use        func(Server) error // takes the place of reading every object; nil in a proof
	rehearses  bool               // the programs may be of the next minor version
	stored     census             // zero unless it is a proof
}

// Archive verifies the archive at o.Path by restoring it into a temporary etcd and API server and reading every object.
// An error means that the archive is bad or that the verification could not run. Checks that had to be skipped are
// listed in [Report.Unverified].
func Archive(ctx context.Context, o Options) (*Report, error) {
	return (&run{Options: o, rehearses: o.FindOwnBundle != nil}).prove(ctx)
}

func (r *run) prove(ctx context.Context) (_ *Report, err error) {
	began := time.Now()
	if r.Sink == nil {
		r.Sink = event.Discard
	}
	r.report = &Report{Path: r.Path}
	if r.archive, err = archive.Open(r.Path); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.archive.Close()) }()
	if r.sum != "" && r.sum != r.archive.Sum() {
		return nil, fmt.Errorf("backup %s was replaced while it was read: find out who can write there", r.Path)
	}
	r.report.Manifest, r.report.Bytes = r.archive.Manifest(), r.archive.Size()
	r.report.Age = began.Sub(r.report.Manifest.Taken).Truncate(time.Second).Seconds()
	r.recordStep("read the file", "its sum is right", began)
	if r.dir, err = scratch.New(r.temp(), prefix); err != nil {
		return nil, noPlace(err)
	}
	defer func() { err = errors.Join(err, r.dir.Remove()) }()
	for _, step := range []func(context.Context) error{r.openKeys, r.checkSigner, r.readSpec, r.restore} {
		if err := errors.Join(step(ctx), ctx.Err()); err != nil {
			return nil, err
		}
	}
	r.report.Seconds = time.Since(began).Seconds()
	r.report.Complete = len(r.report.Unverified) == 0
	return r.report, nil
}

func (r *run) temp() string {
	if r.Temp != "" {
		return r.Temp
	}
	return os.TempDir()
}

// recordStep adds a successful step to the report.
func (r *run) recordStep(what, found string, began time.Time) {
	what, found = sanitize.Line(what), sanitize.Line(found)
	r.report.Steps = append(r.report.Steps, Step{what, found, time.Since(began).Seconds()})
	r.Sink.Emit(event.Event{Kind: event.Done, Subject: what, Message: found})
}

const unpackStep = "unpack the snapshot"

// unpackSnapshot writes the scratch copy, which needs no sync.
func (r *run) unpackSnapshot() error {
	out, err := os.OpenFile(r.dir.Path("snapshot.db"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	progress := pipe.Counter(event.Meter(r.Sink, unpackStep, r.report.Manifest.Snapshot.Size))
	err = r.archive.WriteSnapshot(io.MultiWriter(out, progress), etcd.MaxSnapshotSize(r.Quota))
	return errors.Join(err, out.Close())
}

// recordUnverified adds a skipped check to the report.
func (r *run) recordUnverified(format string, args ...any) {
	r.report.Unverified = append(r.report.Unverified, sanitize.Line(fmt.Sprintf(format, args...)))
}

// readSpec reads the declaration as a restore would. A flaw in it does not keep the data from being read.
func (r *run) readSpec(context.Context) error {
	if r.archive.IsLocked() {
		return nil
	}
	began, text := time.Now(), r.archive.ClusterFile()
	opts := config.LoadOptions{Stored: true, StateDir: r.dir.Path("state")}
	if _, known := kubeversion.Known().Find(r.report.Manifest.Versions.Kubernetes); !known {
		opts.Kubernetes, opts.AllowUnsupported = kubeversion.Default(), true
	}
	c, err := config.OpenStored("its declaration", text, opts)
	if err == nil {
		r.cluster = c
		r.recordStep("read the declaration", fmt.Sprintf("cluster %s, %d nodes", c.Name, len(c.Nodes)), began)
		return nil
	}
	r.recordUnverified("that it can be restored whole without a cluster file: %v", err)
	r.cluster = &config.Cluster{Network: config.DefaultNetwork(4)} // an API server reads its data with any ranges
	if flaw, ok := errors.AsType[*config.FlawError](err); ok && flaw.Rest != nil {
		r.cluster = flaw.Rest
	}
	return nil
}

// restore unpacks the snapshot and the programs, runs them, and reads everything back.
func (r *run) restore(ctx context.Context) (err error) {
	if r.archive.IsLocked() {
		return nil
	}
	began := time.Now()
	if err := r.room(); err != nil {
		return noPlace(err)
	}
	if r.rehearses && r.FindOwnBundle == nil { // before files take any
		if err := r.checkMemory(); err != nil {
			return noPlace(err)
		}
	}
	if err := r.unpackSnapshot(); err != nil {
		return err
	}
	r.recordStep(unpackStep,
		fmt.Sprintf("%d bytes with the sha256 of the manifest", r.report.Manifest.Snapshot.Size), began)
	began = time.Now()
	if r.Programs != "" {
		why, err := r.link(ctx)
		if err != nil {
			return err
		}
		if why != nil {
			return r.lacksPrograms(why)
		}
		r.recordStep("find the programs", r.Programs, began)
		return r.serve(ctx)
	}
	b, why := r.programs()
	if errors.Is(why, safefile.ErrUnsafe) {
		return why
	}
	if errors.Is(why, release.ErrUntrusted) {
		return why
	}
	if b == nil {
		return r.lacksPrograms(why)
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if err := r.extractPrograms(b); err != nil {
		return err
	}
	r.recordStep("unpack the programs", b.Path(), began)
	if r.isNext() && r.FindOwnBundle != nil {
		if err := r.forecast(ctx); err != nil {
			return err
		}
	}
	return r.serve(ctx)
}

func (r *run) extractPrograms(b *bundle.Bundle) error {
	for name, program := range programs() {
		if err := extract(b, name, r.dir.Path(program)); err != nil {
			return noPlace(err)
		}
	}
	return nil
}

const (
	unpacked = 250 << 20 // the approximate size of the unpacked programs, in bytes
	copies   = 3         // of the snapshot, while it is restored
)

// room checks that there is space for the copies of the snapshot and for the programs. WriteSnapshot reports a
// snapshot that exceeds the quota.
func (r *run) room() error {
	size := r.report.Manifest.Snapshot.Size
	if size > etcd.MaxSnapshotSize(r.Quota) {
		return nil
	}
	need := copies * size
	if r.Programs == "" {
		need += unpacked
	}
	return scratch.CheckFreeSpace(r.temp(), "the proof", need, scratch.FreeBytes)
}

// programs are the executables that are run, by their names in a bundle and on a control plane.
func programs() map[string]string { return map[string]string{"etcdutl": "etcd", "kube": "kube"} }

// link links the installed programs into the temporary directory. why is set if they are missing or have the wrong
// version.
func (r *run) link(ctx context.Context) (why, err error) {
	for name, program := range programs() {
		path := filepath.Join(r.Programs, name)
		if _, err := os.Stat(path); err != nil {
			return err, nil
		}
		if err := os.Symlink(path, r.dir.Path(program)); err != nil {
			return nil, err
		}
	}
	said, err := r.command(ctx, "kube", layout.APIServer, "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("%s kube-apiserver --version: %w", filepath.Join(r.Programs, "kube"), err)
	}
	want := r.report.Manifest.Versions.Kubernetes
	r.version = kubeversion.FromGitVersion(strings.TrimSpace(strings.TrimPrefix(string(said), "Kubernetes ")))
	if !r.fits(r.version) {
		return fmt.Errorf("the programs in %s are of Kubernetes %s, and the backup of %s", r.Programs, r.version, want), nil
	}
	return nil, nil
}

// programs opens the bundle of the archive's version; nil where there is none that runs here.
func (r *run) programs() (*bundle.Bundle, error) {
	if runtime.GOOS != "linux" {
		return nil, errors.New("the programs of a bundle run on Linux, and this machine is of another kind")
	}
	version := r.report.Manifest.Versions.Kubernetes
	b, err := r.FindBundle(version)
	if err != nil {
		return nil, err
	}
	switch m := b.Manifest(); {
	case !r.fits(m.Kubernetes):
		err = fmt.Errorf("bundle %s is for Kubernetes %s, and the backup of %s", b.Path(), m.Kubernetes, version)
	case kubeversion.MinorsBetween(r.report.Manifest.Versions.Etcd, m.Versions["etcd"]) < 0:
		err = fmt.Errorf("bundle %s has etcd %s, which cannot read the data of %s", b.Path(), m.Versions["etcd"], r.report.Manifest.Versions.Etcd)
	case m.Arch != runtime.GOARCH:
		err = fmt.Errorf("bundle %s is for %s machines, and this is one of %s", b.Path(), m.Arch, runtime.GOARCH)
	default:
		r.version = m.Kubernetes
		return b, nil
	}
	return nil, errors.Join(err, b.Close())
}

// Report is the result of a verification that found no fault. [Report.Unverified] lists the checks that were skipped.
type Report struct {
	Path          string           `json:"path"`
	Complete      bool             `json:"proven"`          // no check was skipped
	Restored      bool             `json:"restored"`        // the data was restored and read back
	UsedLocalKeys bool             `json:"given,omitempty"` // Options.Keys decrypted the Secrets
	Unverified    []string         `json:"open,omitempty"`  // skipped checks, with reasons
	Notes         []string         `json:"notes,omitempty"` // remarks that do not affect the result
	Bytes         int64            `json:"bytes"`           // of the file
	Age           float64          `json:"ageSeconds"`
	Seconds       float64          `json:"seconds"`
	Steps         []Step           `json:"steps"`
	Keys          int              `json:"keys"`    // number of Kubernetes keys in etcd
	Objects       int              `json:"objects"` // number of objects read through the API
	Secrets       *SecretStats     `json:"secrets,omitempty"`
	Resources     []ResourceCount  `json:"resources,omitempty"`
	Manifest      archive.Manifest `json:"manifest"`
	Rehearsal     *plan.Rehearsal  `json:"rehearsal,omitempty"` // nil unless the programs are of the next minor version
}

// Summary returns a short phrase that says which data was verified, or "" if the data was not restored.
func (r *Report) Summary() string {
	switch {
	case !r.Restored:
		return ""
	case r.Secrets == nil:
		return "its data, without Secrets"
	case r.UsedLocalKeys:
		return fmt.Sprintf("its data and every Secret (%d), with this machine's key", r.Secrets.Objects)
	}
	return fmt.Sprintf("its data and every Secret (%d), with its own key", r.Secrets.Objects)
}

// Step is one completed step of a verification, with its result and duration.
type Step struct {
	What    string  `json:"what"`
	Found   string  `json:"found"`
	Seconds float64 `json:"seconds"`
}

// ResourceCount is the number of objects of one resource that were read.
type ResourceCount struct {
	Resource string `json:"resource"` // deployments.apps
	Objects  int    `json:"objects"`
}

// SecretStats counts the Secrets that were read and decrypted.
type SecretStats struct {
	Objects int `json:"objects"`
	Sealed  int `json:"sealed"` // values in etcd that are encrypted
	Values  int `json:"values"` // entries in the data of all Secrets
	Bytes   int `json:"bytes"`
}
