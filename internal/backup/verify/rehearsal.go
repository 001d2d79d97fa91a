package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/procfs"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// NoPlaceError means that this computer cannot run the programs. It says nothing about them.
type NoPlaceError struct{ Err error }

func (e *NoPlaceError) Error() string { return e.Err.Error() }
func (e *NoPlaceError) Unwrap() error { return e.Err }

// noPlace returns err as a [NoPlaceError], or nil.
func noPlace(err error) error {
	if err == nil {
		return nil
	}
	return &NoPlaceError{err}
}

// NeedsKMS is what a rehearsal omits if [UsesKMS].
const NeedsKMS = "the stored objects, which a KMS plugin decrypts"

// UsesKMS reports whether an API server with this EncryptionConfiguration calls a plugin.
func UsesKMS(encryption []byte) bool {
	rules, err := flagfile.ParseRules(encryption)
	return err == nil && len(flagfile.Rules{}.DroppedKMS([]flagfile.Rules{rules})) > 0
}

// Rehearser rehearses an upgrade on this computer. Options.FindBundle must open the new version's bundle. An error other than a
// [NoPlaceError] is a fault of the upgrade.
type Rehearser struct {
	passed map[string][]string // results of Settings by version, because a command plans again after each question
}

// Settings starts a control plane without data, with the settings of in. It returns the resources that an API server
// with the formats old could not read afterwards.
func (s *Rehearser) Settings(ctx context.Context, o Options, in *components.Input, old kube.StorageFormats) (obstacles []string, err error) {
	version := in.Cluster.Kubernetes
	if obstacles, found := s.passed[version]; found {
		return obstacles, nil
	}
	err = withPrograms(o, version, func(r *run) (err error) {
		obstacles, err = r.trySettings(ctx, in, old)
		return err
	})
	if err == nil {
		s.passed = map[string][]string{version: obstacles}
	}
	return obstacles, err
}

// Data is like [Archive], with the programs of the next minor version.
func (*Rehearser) Data(ctx context.Context, o Options) (*Report, error) {
	return (&run{Options: o, rehearses: true}).prove(ctx)
}

// withPrograms calls use with a run that has the programs of a version, and no archive.
func withPrograms(o Options, version string, use func(*run) error) (err error) {
	r := &run{Options: o, report: new(Report)}
	r.report.Manifest.Versions.Kubernetes = version
	if r.Sink == nil {
		r.Sink = event.Discard
	}
	b, err := r.programs()
	if err != nil {
		return noPlace(err)
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if err := errors.Join(r.room(), r.checkMemory()); err != nil {
		return noPlace(err)
	}
	if r.dir, err = scratch.New(r.temp(), prefix); err != nil {
		return noPlace(fmt.Errorf("name a folder for its files in the variable TMPDIR: %w", err))
	}
	defer func() { err = errors.Join(err, r.dir.Remove()) }()
	if err := r.extractPrograms(b); err != nil {
		return err
	}
	return use(r)
}

// isNext reports whether the programs are tried as an upgrade.
func (r *run) isNext() bool {
	return r.rehearses && (r.FindOwnBundle == nil || !kubeversion.SameMinor(r.version, r.report.Manifest.Versions.Kubernetes))
}

// forecast tries the archive's own settings with the next version, and compares how both versions store objects.
func (r *run) forecast(ctx context.Context) error {
	began, version := time.Now(), r.report.Manifest.Versions.Kubernetes
	found := &plan.Rehearsal{From: version, To: r.version, Rollback: plan.UnknownRollback}
	r.report.Rehearsal = found
	if len(r.cluster.ControlPlanes()) == 0 {
		found.Skipped = "the backup does not tell the cluster's settings"
		r.recordUnverified("that Kubernetes %s takes the cluster's settings", r.version)
		return nil
	}
	files, err := flagfile.Decode(r.keys[pki.FlagFilesPath])
	if err != nil {
		return err
	}
	in := &components.Input{Cluster: r.cluster, FlagFiles: files}
	settings, err := in.Rehearsal()
	if err != nil {
		return err
	}
	found.Omitted = settings.Omitted
	var old kube.StorageFormats
	unknown := withPrograms(Options{FindBundle: r.FindOwnBundle, Temp: r.Temp, Sink: r.Sink}, version, func(own *run) error {
		own.cluster = r.cluster
		return own.withEmptyServer(ctx, settings, func(_ Server, client *kube.Client) (err error) {
			old, err = client.StorageFormats(ctx)
			return err
		})
	})
	obstacles, err := r.trySettings(ctx, in, old)
	if err != nil {
		return err
	}
	r.recordStep("run the control plane "+r.version, "it takes the cluster's settings", began)
	if unknown != nil {
		r.recordUnverified("that the upgrade can be rolled back, which needs the programs of %s: %v", version, unknown)
		return nil
	}
	found.Foresee(obstacles)
	return nil
}

// The memory that a rehearsal needs, and that it leaves to an etcd member of this machine beside its database, in bytes.
const (
	rehearsalMemory = 1 << 30
	etcdReserve     = 1 << 30
)

// checkMemory returns an error if a rehearsal would take memory that others need.
func (r *run) checkMemory() error {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	memory, err := proc.Meminfo()
	if err != nil || memory.MemAvailableBytes == nil {
		return errors.Join(errors.New("this computer does not tell how much memory is free"), err)
	}
	need := memoryNeeded(r.report.Manifest.Snapshot.Size, takesMemory(r.temp()), safefile.Exists(layout.Etcd))
	if free := int64(*memory.MemAvailableBytes); free < need {
		return fmt.Errorf("it needs %d MiB of free memory on this computer, which has %d", need>>20, free>>20)
	}
	return nil
}

// memoryNeeded returns how many bytes must be free for a rehearsal on a snapshot of that size. Linux counts the
// database of a running etcd as free memory.
func memoryNeeded(snapshot int64, filesTakeMemory, runsEtcd bool) int64 {
	need := int64(rehearsalMemory)
	if filesTakeMemory {
		need += copies*snapshot + unpacked
	}
	if runsEtcd {
		need += etcdReserve + snapshot
	}
	return need
}
