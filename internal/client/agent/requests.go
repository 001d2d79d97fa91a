package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
)

// GatherFacts returns the machine's operating system, hardware, network and cluster membership, with the additional checks in
// ask.
func (a *Agent) GatherFacts(ctx context.Context, ask node.FactsRequest) (node.Facts, error) {
	var facts node.Facts
	err := a.request(ctx, ask, &facts, "facts")
	return facts, err
}

// Observe returns the machine's facts and whether it still matches its last applied state. It needs one round trip if
// the machine has the binary and the most common architecture.
func (a *Agent) Observe(ctx context.Context, ask node.FactsRequest) (seen node.Observation, err error) {
	likely, err := a.binaries.likely()
	if err != nil {
		return seen, err
	}
	path, err := likely.InstallPath()
	if err != nil {
		return seen, err
	}
	hopeful := &Agent{Host: a.Host, Owner: a.Owner, Operation: a.Operation, IdleTimeout: a.IdleTimeout, installedPath: path}
	err = hopeful.request(ctx, ask, &seen, "observe")
	// Shells and sudo tell of a missing program in different ways. An empty one succeeds, and prints nothing.
	if _, failed := asRunError(err); failed || errors.As(err, new(*json.SyntaxError)) {
		err = a.request(ctx, ask, &seen, "observe")
	}
	return seen, err
}

// Vitals returns the health of the machine: services, static pods, resource usage and network. volumes is the directory
// of local volumes, or "".
func (a *Agent) Vitals(ctx context.Context, volumes string) (v node.Vitals, err error) {
	err = a.request(ctx, volumes, &v, "vitals")
	return v, err
}

// Ping measures the path MTU from the machine to an address: the largest packet that is answered, up to ping.Size.
func (a *Agent) Ping(ctx context.Context, ping node.PingRequest) (node.PingResult, error) {
	var pong node.PingResult
	err := a.request(ctx, ping, &pong, "ping")
	return pong, err
}

// Probe tests whether a Service, DNS and other pods can be reached from the machine or from one of its pods.
func (a *Agent) Probe(ctx context.Context, probe node.ProbeRequest) (found node.ProbeResult, err error) {
	err = a.request(ctx, probe, &found, "probe")
	return found, err
}

// DeleteStaleConntrack deletes the conntrack entries of TCP connections to the Service range that began before kube-proxy
// had rules. It returns how many it deleted.
func (a *Agent) DeleteStaleConntrack(ctx context.Context, services netip.Prefix) (n uint, err error) {
	err = a.request(ctx, services, &n, "forget-untranslated")
	return n, err
}

// Diff returns the changes that [Agent.Converge] would make for s. It changes nothing.
func (a *Agent) Diff(ctx context.Context, s node.State) ([]node.Change, error) {
	var changes []node.Change
	err := a.request(ctx, s, &changes, "diff")
	return changes, err
}

// Converge changes the machine until it matches s. Events go to sink. It is idempotent: after an interruption, call it
// again.
func (a *Agent) Converge(ctx context.Context, s node.State, sink event.Sink) error {
	return a.change(ctx, s, sink, "converge")
}

// Revert converges the machine to its last complete state, which undoes the partial states applied since. Events go to
// sink.
func (a *Agent) Revert(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, bytes.NewReader(nil), sink, "revert")
}

// WaitForStaticPods waits until the machine runs the wanted versions of its static pods, and returns those that do not. A timeout
// is not an error: see [node.WaitResult.Err].
func (a *Agent) WaitForStaticPods(ctx context.Context, pods node.WaitRequest) (node.WaitResult, error) {
	var found node.WaitResult
	err := a.request(ctx, pods, &found, "await")
	return found, err
}

// YieldAddress makes the machine give up the control plane's virtual IP address for the duration in y, and waits until the
// address is gone. A duration of 0 lets the machine take it again.
func (a *Agent) YieldAddress(ctx context.Context, y node.YieldRequest) error {
	return a.send(ctx, y, "yield")
}

// Clean removes the cluster and everything that Slipway installed from the machine, the slipway binary last. Events go
// to sink.
func (a *Agent) Clean(ctx context.Context, options node.CleanRequest, sink event.Sink) error {
	return a.change(ctx, options, sink, "clean")
}

// ClaimOperation records an operation on the machine, so that no other operator can change it. If another operator's is
// recorded, the result names that one.
func (a *Agent) ClaimOperation(ctx context.Context, c node.ClaimRequest) (out node.ClaimResult, err error) {
	err = a.request(ctx, c, &out, "claim")
	return out, err
}

// ReleaseOperation deletes the operation that [Agent.ClaimOperation] recorded, unless another operator has replaced it.
func (a *Agent) ReleaseOperation(ctx context.Context, o node.Operation) error {
	return a.send(ctx, o, "release")
}

// WriteRecord replaces the machine's copy of the JSON record of what was applied to the cluster.
func (a *Agent) WriteRecord(ctx context.Context, record []byte) error {
	return a.events(ctx, bytes.NewReader(record), event.Discard, "record")
}

// AdoptOriginalID changes the cluster ID on a machine of a restored copy to the ID of the original cluster.
func (a *Agent) AdoptOriginalID(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, strings.NewReader("{}"), sink, "replace-original")
}

// change runs a command that reads in as JSON and prints events, which go to sink.
func (a *Agent) change(ctx context.Context, in any, sink event.Sink, command string) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return a.events(ctx, bytes.NewReader(text), sink, command)
}

// events runs a command that prints events, and passes them to sink. If the command fails, the error has the message of
// its first failure event.
func (a *Agent) events(ctx context.Context, stdin io.Reader, sink event.Sink, verb ...string) error {
	r, w := io.Pipe()
	var failures []string
	done := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		err := event.Decode(r, event.SinkFunc(func(e event.Event) {
			if e.Kind == event.Step { // only the operator's process runs steps
				return
			}
			e.Node, e.Nodes, e.Stage = "", nil, "" // the caller sets them: a machine must not speak for others
			if e.Kind == event.Failed {
				failures = append(failures, describe(e))
			}
			sink.Emit(e)
		}))
		r.CloseWithError(err)
		done <- err
	}()
	err := a.call(ctx, stdin, w, verb...)
	w.Close()
	decodeErr := <-done
	if err == nil {
		return decodeErr
	}
	if run, ok := asRunError(err); ok && len(failures) > 0 {
		return fmt.Errorf("%s: %s", run.Host, failures[0])
	}
	return err
}

func describe(e event.Event) string {
	if e.Subject == "" {
		return e.Message
	}
	return e.Subject + ": " + e.Message
}

func asRunError(err error) (*host.RunError, bool) {
	var run *host.RunError
	ok := errors.As(err, &run)
	return run, ok
}

// AdoptNetwork disables other CNI configurations on the machine, so that new pods use Slipway's pod network. Running
// pods keep their addresses.
func (a *Agent) AdoptNetwork(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, strings.NewReader("{}"), sink, "network")
}

// MergeAccessList merges an encoded access list into that of a control plane, and writes its API server's files. It
// needs no lock, and is idempotent.
func (a *Agent) MergeAccessList(ctx context.Context, list []byte) error {
	return a.events(ctx, bytes.NewReader(list), event.Discard, "merge-access")
}

// RestartAPIServer stops the machine's API server gracefully. It does not wait until the kubelet has started it again.
func (a *Agent) RestartAPIServer(ctx context.Context, sink event.Sink) error {
	return a.change(ctx, struct{}{}, sink, "restart-apiserver")
}

// RenewCertificates renews all certificates of the machine now, and returns their names. A worker's kubelet restarts.
func (a *Agent) RenewCertificates(ctx context.Context, r node.RenewRequest) (renewed []string, err error) {
	err = a.request(ctx, r, &renewed, "renew")
	return renewed, err
}

// DeleteSparedImages deletes the old images that the last applied state kept for running pods. See [node.State.Spared].
func (a *Agent) DeleteSparedImages(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, bytes.NewReader(nil), sink, "delete-images")
}

// LoadImages imports images into the machine's containerd. [Agent.SendBlobs] must have transferred their blobs.
func (a *Agent) LoadImages(ctx context.Context, images []node.Image, sink event.Sink) error {
	return a.change(ctx, images, sink, "load-images")
}

// ListImages returns the images in the machine's containerd, sorted by name.
func (a *Agent) ListImages(ctx context.Context) (held []node.ImageInfo, err error) {
	err = a.request(ctx, struct{}{}, &held, "images")
	return held, err
}

// RemoveImages deletes the named images from the machine's containerd. It refuses images of the cluster's bundle.
func (a *Agent) RemoveImages(ctx context.Context, refs []string, sink event.Sink) error {
	return a.change(ctx, refs, sink, "remove-images")
}

// maxObjectsSize is the largest response to [Agent.ReadArchive], in bytes of JSON.
const maxObjectsSize = 2 << 30

// ReadArchive streams a backup archive from the local file to the control plane, which reads the Kubernetes objects
// that query selects. It decodes the JSON response into out.
func (a *Agent) ReadArchive(ctx context.Context, query any, file string, out any) error {
	text, err := json.Marshal(query)
	if err != nil {
		return err
	}
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	defer in.Close()
	answer := host.LimitedBuffer{Limit: maxObjectsSize}
	if err := a.call(ctx, io.MultiReader(bytes.NewReader(text), in), &answer, "read-archive"); err != nil {
		return err
	}
	return json.Unmarshal(answer.Bytes(), out)
}

// ListArchives lists the backup archives in a directory of the machine, and decodes the JSON list into out.
func (a *Agent) ListArchives(ctx context.Context, folder string, out any) error {
	return a.request(ctx, folder, out, "archives")
}

// BackupNow makes a backup in the directory of a control plane, and decodes the JSON record of that run into out.
func (a *Agent) BackupNow(ctx context.Context, out any) error {
	return a.request(ctx, struct{}{}, out, "backup-now")
}

// StartJob starts the operator's command on the machine, apart from the connection. A job with the same ID never runs
// twice.
func (a *Agent) StartJob(ctx context.Context, job node.JobRequest) error {
	return a.send(ctx, job, "start-job")
}

// MaintenanceStatus returns the machine's boot, and the parts that ask selects. It changes nothing.
func (a *Agent) MaintenanceStatus(
	ctx context.Context, ask node.MaintenanceRequest,
) (s node.MaintenanceStatus, err error) {
	err = a.request(ctx, ask, &s, "maintenance")
	return s, err
}

// Reboot asks the machine to reboot, and does not wait. The connection may break before the answer. It is idempotent.
func (a *Agent) Reboot(ctx context.Context, r node.RebootRequest) error {
	return a.send(ctx, r, "end-boot")
}

// KillPrograms sends SIGKILL to the processes in the machine's static pods that run one of the programs. It fails if there are none.
// Drills use it.
func (a *Agent) KillPrograms(ctx context.Context, programs ...string) error {
	var killed node.KillResult
	return a.request(ctx, node.KillRequest{Programs: programs}, &killed, "kill")
}

// Isolate cuts the machine off from the network for the duration in s. SSH connections from the peer in s keep working.
// Drills use it.
func (a *Agent) Isolate(ctx context.Context, s node.IsolateRequest) error {
	return a.send(ctx, s, "sever")
}

// EtcdDisk returns the size and the free space of the file system that holds etcd's data.
func (a *Agent) EtcdDisk(ctx context.Context) (node.EtcdDisk, error) {
	var out node.EtcdDisk
	err := a.request(ctx, struct{}{}, &out, "disk")
	return out, err
}

// FillEtcdDisk fills the file system that holds etcd's data for the duration in f. Drills use it.
func (a *Agent) FillEtcdDisk(ctx context.Context, f node.FillRequest) error {
	return a.send(ctx, f, "fill")
}

// EndFaults undoes [Agent.Isolate] and [Agent.FillEtcdDisk] before their duration is over.
func (a *Agent) EndFaults(ctx context.Context) error { return a.send(ctx, struct{}{}, "mend") }

// send runs a command that reads one JSON document, and discards its output.
func (a *Agent) send(ctx context.Context, in any, verb string) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return a.call(ctx, bytes.NewReader(text), io.Discard, verb)
}

// StopStaticPods stops the static pods in h by moving their manifests aside. They stay stopped. Events go to sink.
func (a *Agent) StopStaticPods(ctx context.Context, h node.StopRequest, sink event.Sink) error {
	return a.change(ctx, h, sink, "halt")
}

// EtcdOrigin reports whether the machine has etcd data, whether etcd runs, and which restore or recovery made the data.
func (a *Agent) EtcdOrigin(ctx context.Context) (node.EtcdOrigin, error) {
	var out node.EtcdOrigin
	err := a.request(ctx, struct{}{}, &out, "etcd-origin")
	return out, err
}

// RestoreEtcd replaces the machine's etcd data with the snapshot that write produces. The old data is moved aside. etcd
// must be stopped.
func (a *Agent) RestoreEtcd(ctx context.Context, s node.EtcdRestoreRequest, write func(io.Writer) error, sink event.Sink) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	var failed error
	done := make(chan struct{})
	go func() {
		defer exit.OnPanic()
		failed = write(w)
		w.CloseWithError(failed)
		close(done)
	}()
	err = a.events(ctx, io.MultiReader(bytes.NewReader(text), r), sink, "etcd-restore")
	r.CloseWithError(errStopped)
	<-done
	if failed != nil && !errors.Is(failed, errStopped) { // why the machine got no more
		return failed
	}
	return err
}

// CheckEtcd starts etcd from a copy of the machine's data, and reports whether that works and how recent the data is.
func (a *Agent) CheckEtcd(ctx context.Context) (node.EtcdCheck, error) {
	var out node.EtcdCheck
	err := a.request(ctx, struct{}{}, &out, "etcd-check")
	return out, err
}

// SnapshotEtcd streams a snapshot of the machine's etcd data into to. It works on a copy of the data, so it needs
// neither quorum nor a running member.
func (a *Agent) SnapshotEtcd(ctx context.Context, to io.Writer) error {
	return a.call(ctx, nil, to, "etcd-snapshot")
}

// SalvageEtcd streams a snapshot of the etcd data at path on the machine into to. See [etcd.Salvage].
func (a *Agent) SalvageEtcd(ctx context.Context, path string, to io.Writer) error {
	text, err := json.Marshal(path)
	if err != nil {
		return err
	}
	return a.call(ctx, bytes.NewReader(text), to, "etcd-salvage")
}

// RecoverEtcd rewrites the machine's etcd data so that its member is the only one of the cluster. etcd must be stopped.
func (a *Agent) RecoverEtcd(ctx context.Context, v node.EtcdRecoverRequest, sink event.Sink) error {
	return a.change(ctx, v, sink, "etcd-recover")
}

// MoveEtcdDataAside renames the data directory of the machine's etcd member, and returns the new path. It returns ""
// if there is no data. The caller must have stopped etcd.
func (a *Agent) MoveEtcdDataAside(ctx context.Context) (path string, err error) {
	err = a.request(ctx, struct{}{}, &path, "etcd-move-aside")
	return path, err
}

// RestoreEtcdManifest copies etcd's manifest back from [node.StoppedManifestsDir]. It does nothing if etcd has a manifest, or if
// none was moved there.
func (a *Agent) RestoreEtcdManifest(ctx context.Context) error {
	return a.send(ctx, struct{}{}, "etcd-restore-manifest")
}

// RestartKubelet restarts the machine's kubelet, or starts it if it is stopped.
func (a *Agent) RestartKubelet(ctx context.Context) error {
	return a.send(ctx, struct{}{}, "restart-kubelet")
}

var errStopped = errors.New("the machine stopped reading")
