package server

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/node/clean"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/fault"
	"github.com/slipway/slipway/internal/node/images"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/maintenance"
	"github.com/slipway/slipway/internal/node/network"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/node/relay"
	"github.com/slipway/slipway/internal/node/renew"
	"github.com/slipway/slipway/internal/node/vitals"
)

// Handlers returns the handler of each call.
func Handlers(backups Backups) []Handler {
	return []Handler{
		Query(call.GatherFacts, gatherFacts),
		Query(call.Observe, converge.Observe),
		Query(call.Vitals, collectVitals),
		Query(call.Diff, converge.Diff),

		Task(call.Converge, converge.Converge),
		plainTask(call.Revert, converge.Revert),
		Task(call.Clean, clean.Clean),

		Query(call.ClaimOperation, lock.Claim),
		Task(call.ReleaseOperation, lock.Release),
		Task(call.WriteRecord, lock.WriteRecord),
		plainTask(call.AdoptOriginalID, converge.AdoptOriginalID),

		Query(call.WaitForStaticPods, pods.Wait),
		Task(call.StopStaticPods, pods.Stop),
		locked(plainTask(call.RestoreEtcdManifest, pods.RestoreEtcdManifest)),
		Task(call.RestartAPIServer, pods.RestartAPIServer),
		locked(plainTask(call.RestartKubelet, pods.RestartKubelet)),

		Query(call.Ping, network.Ping),
		Query(call.Probe, network.Probe),
		Query(call.DeleteStaleConntrack, network.DeleteStaleConntrack),
		Task(call.YieldAddress, network.YieldAddress),
		plainTask(call.AdoptNetwork, network.Adopt),

		Query(call.MissingBlobs, missingBlobs),
		Task(call.StoreBlobs, storeBlobs),
		Task(call.FetchBlobs, fetchBlobs),
		Stream(call.ServeRelay, serveRelay),
		Query(call.ListImages, images.List),
		Task(call.LoadImages, images.Load),
		Task(call.RemoveImages, images.Remove),
		plainTask(call.DeleteSparedImages, converge.DeleteSparedImages),

		Query(call.RenewCertificates, renew.All),
		Task(call.MergeAccessList, mergeAccessList),

		plainQuery(call.EtcdOrigin, etcdOrigin),
		plainQuery(call.EtcdDisk, etcdDisk),
		plainQuery(call.CheckEtcd, etcddata.Check),
		Stream(call.SnapshotEtcd, snapshotEtcd),
		Stream(call.SalvageEtcd, salvageEtcd),
		Task(call.PrepareEtcd, etcddata.Prepare),
		Task(call.DiscardPreparedEtcd, etcddata.DiscardPrepared),
		Task(call.RestoreEtcd, etcddata.Restore),
		Task(call.RecoverEtcd, etcddata.Recover),
		locked(plainQuery(call.MoveEtcdDataAside, etcddata.MoveMemberAside)),

		Stream(call.WriteEtcdSnapshot, writeEtcdSnapshot),
		Query(call.CountStoredKinds, countStoredKinds),
		Query(call.FindEncrypted, findEncrypted),

		Query(call.ListArchives, backups.list),
		Stream(call.ServeArchive, serveArchive),
		withProgress(plainQuery(call.BackupNow, backups.create)),

		Query(call.MaintenanceStatus, maintenance.Status),
		Task(call.StartJob, maintenance.StartJob),
		Task(call.Reboot, maintenance.Reboot),

		Task(call.KillPrograms, killPrograms),
		Task(call.Isolate, isolate),
		Task(call.FillEtcdDisk, fault.FillDisk),
		plainTask(call.EndFaults, endFaults),
	}
}

// plainQuery is [Query] for a call without a request.
func plainQuery[Out any](c call.Query[call.None, Out], answer func(context.Context, machine.Machine) (Out, error)) Handler {
	return Query(c, func(ctx context.Context, m machine.Machine, _ call.None) (Out, error) { return answer(ctx, m) })
}

// plainTask is [Task] for a call without a request.
func plainTask(c call.Task[call.None], change func(context.Context, machine.Machine) error) Handler {
	return Task(c, func(ctx context.Context, m machine.Machine, _ call.None) error { return change(ctx, m) })
}

// locked makes h hold the machine's lock. Most functions that change a machine take it themselves.
func locked(h Handler) Handler {
	return Handler{h.Spec, func(ctx context.Context, m machine.Machine, in io.Reader, out io.Writer) error {
		release, err := lock.Acquire(ctx, m)
		if err != nil {
			return err
		}
		defer release()
		return h.Run(ctx, m, in, out)
	}}
}

// Backups are the functions of bootstrap/backup that calls need. That package is in a higher layer.
type Backups struct {
	Version string // of this program
	List    func(ctx context.Context, folder string) ([]schedule.ArchiveInfo, error)
	Create  func(ctx context.Context, version string, sink event.Sink) (*schedule.Run, error)
}

func (b Backups) list(ctx context.Context, _ machine.Machine, folder string) ([]schedule.ArchiveInfo, error) {
	return b.List(ctx, folder)
}

func (b Backups) create(ctx context.Context, m machine.Machine) (schedule.Run, error) {
	run, err := b.Create(ctx, b.Version, m.Sink)
	if err != nil {
		return schedule.Run{}, err
	}
	return *run, nil
}

func serveArchive(ctx context.Context, _ machine.Machine, u call.Upload[verify.Query], out io.Writer) error {
	return verify.ServeUpload(ctx, u.Request, u.Data, out)
}

func gatherFacts(ctx context.Context, m machine.Machine, r node.FactsRequest) (node.Facts, error) {
	found, err := facts.Gather(ctx, m, r)
	vitals.AddFacts(ctx, m, r, &found)
	return found, err
}

func collectVitals(ctx context.Context, m machine.Machine, volumes string) (node.Vitals, error) {
	return vitals.Collect(ctx, m, volumes), nil
}

func missingBlobs(_ context.Context, m machine.Machine, digests []string) ([]string, error) {
	blobs := m.Blobs()
	if err := blobs.DropCorrupt(digests); err != nil { // an earlier run has left them
		return nil, err
	}
	return blobs.Missing(digests)
}

func storeBlobs(_ context.Context, m machine.Machine, u call.Upload[call.BlobStream]) error {
	if !u.Request.Packed {
		return m.Blobs().Receive(u.Data)
	}
	unpacked, err := blob.Decompress(u.Data)
	if err != nil {
		return err
	}
	defer unpacked.Close()
	return m.Blobs().Receive(unpacked)
}

func fetchBlobs(ctx context.Context, m machine.Machine, r relay.FetchRequest) error {
	return relay.Fetch(ctx, r, m.Blobs())
}

func serveRelay(_ context.Context, m machine.Machine, u call.Upload[relay.ServeRequest], out io.Writer) error {
	return relay.Serve(u.Request, u.Data, out, m.Blobs())
}

func mergeAccessList(_ context.Context, m machine.Machine, list json.RawMessage) error {
	return apiaccess.Update(m, list)
}

func etcdOrigin(_ context.Context, m machine.Machine) (node.EtcdOrigin, error) {
	return etcddata.Origin(m)
}

func etcdDisk(_ context.Context, m machine.Machine) (node.EtcdDisk, error) {
	return etcddata.Disk(m)
}

func snapshotEtcd(ctx context.Context, m machine.Machine, _ call.None, out io.Writer) error {
	return etcddata.Snapshot(ctx, m, out)
}

func salvageEtcd(ctx context.Context, _ machine.Machine, path string, out io.Writer) error {
	return pipe.Compress(out, func(w io.Writer) error { return etcd.Salvage(ctx, path, layout.Home, w) })
}

func writeEtcdSnapshot(ctx context.Context, _ machine.Machine, member etcd.Access, out io.Writer) error {
	client, err := etcd.Connect(member)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.WriteSnapshot(ctx, out)
}

func countStoredKinds(ctx context.Context, _ machine.Machine, member etcd.Access) ([]etcd.StoredKind, error) {
	client, err := etcd.Connect(member)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.StoredKinds(ctx)
}

func findEncrypted(ctx context.Context, _ machine.Machine, r call.EncryptedRequest) (string, error) {
	client, err := etcd.Connect(r.Member)
	if err != nil {
		return "", err
	}
	defer client.Close()
	return client.FindEncrypted(ctx, r.Provider)
}

func killPrograms(_ context.Context, m machine.Machine, r node.KillRequest) error {
	return fault.Kill(m, r)
}

func isolate(_ context.Context, m machine.Machine, r node.IsolateRequest) error {
	return fault.Isolate(m, r)
}

func endFaults(ctx context.Context, m machine.Machine) error {
	return errors.Join(fault.Reconnect(m), fault.FreeDisk(ctx, m))
}
