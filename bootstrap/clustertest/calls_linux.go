package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	nodemachine "github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/server"
)

// handlers returns the calls that the simulation serves. Package server reads their requests, checks their owner and
// writes their answers, as it does on a real machine.
func (s *session) handlers() []server.Handler {
	m, w := s.m, s.w
	return []server.Handler{
		query(call.GatherFacts, m.facts),
		query(call.Observe, m.observe),
		query(call.WaitForStaticPods, m.await),
		query(call.MaintenanceStatus, m.maintenanceStatus),
		query(call.Diff, func(wanted node.State) ([]node.Change, error) { return m.diff(wanted), nil }),
		query(call.Vitals, func(string) (node.Vitals, error) { return w.vitals(m), nil }),
		query(call.EtcdOrigin, m.etcdOrigin),
		query(call.CheckEtcd, s.checkEtcd),
		snapshot(s, call.SnapshotEtcd),
		snapshot(s, call.SalvageEtcd),

		empty(call.Probe),        // the network works
		empty(call.MissingBlobs), // every machine has all blobs
		empty(call.ListArchives), // only the state directory holds backups

		ignored(call.YieldAddress),        // the endpoint answers while any balancer runs
		ignored(call.EndFaults),           // no drill has left a fault
		ignored(call.DiscardPreparedEtcd), // it only frees space
		ignored(call.RestoreEtcdManifest), // no takeover has moved it

		// These go to all control planes, so no step of a plan names the machine.
		server.Query(call.ClaimOperation, s.claim),
		server.Task(call.ReleaseOperation, s.release),
		server.Task(call.WriteRecord, s.writeRecord),
		server.Task(call.MergeAccessList, s.mergeAccess),
		server.Task(call.RestartAPIServer, s.restartAPIServer),
		query(call.BackupNow, s.backUp),

		change(s, call.Converge, func(wanted node.State) error {
			w.checkArch(m, wanted)
			return m.converge(wanted)
		}),
		change(s, call.Revert, func(call.None) error { return m.revert() }),
		change(s, call.Clean, m.clean),
		change(s, call.StopStaticPods, m.halt),
		change(s, call.RestartKubelet, always(m.startKubelet)),
		change(s, call.DeleteSparedImages, always(m.deleteSpared)),
		change(s, call.AdoptNetwork, always(func() {})), // no machine has another pod network
		change(s, call.StartJob, func(r node.JobRequest) error { return w.startJob(m, r) }),
		change(s, call.PrepareEtcd, m.prepareData),
		change(s, call.RestoreEtcd, func(r node.EtcdRestoreRequest) error { return w.restoreData(m, r) }),
		change(s, call.RecoverEtcd, func(r node.EtcdRecoverRequest) error { return w.recoverData(m, r) }),
		server.Query(call.MoveEtcdDataAside, s.moveDataAside),
		server.Task(call.Reboot, s.reboot),
	}
}

// runAgent serves "env NAME=VALUE… slipway node CALL".
func (s *session) runAgent(ctx context.Context, args []string, in []byte) ([]byte, error) {
	name, env := args[len(args)-1], map[string]string{}
	for _, arg := range args {
		variable, value, _ := strings.Cut(arg, "=")
		env[variable] = value
	}
	getenv := func(variable string) string { return env[variable] }
	for _, h := range s.handlers() {
		if h.Name == name {
			var out bytes.Buffer
			err := h.Serve(ctx, s.m.Machine, getenv, bytes.NewReader(in), &out)
			return out.Bytes(), err
		}
	}
	return nil, s.w.unknown(name)
}

// query serves c with answer.
func query[In, Out any](c call.Query[In, Out], answer func(In) (Out, error)) server.Handler {
	return server.Query(c, func(_ context.Context, _ nodemachine.Machine, request In) (Out, error) { return answer(request) })
}

// empty answers c with the zero value.
func empty[In, Out any](c call.Query[In, Out]) server.Handler {
	return query(c, func(In) (nothing Out, _ error) { return nothing, nil })
}

// ignored lets c succeed without any effect.
func ignored[In any](c call.Task[In]) server.Handler {
	return server.Task(c, func(context.Context, nodemachine.Machine, In) error { return nil })
}

// snapshot answers c with a snapshot of the data that the machine's member has now.
func snapshot[In any](s *session, c call.Stream[In]) server.Handler {
	return server.Stream(c, func(_ context.Context, _ nodemachine.Machine, _ In, out io.Writer) error {
		if s.m.data.damaged {
			return errDamaged
		}
		data, err := s.w.snapshot(s.m.data.store)
		if err != nil {
			return err
		}
		return pipe.Compress(out, pipe.Copier(bytes.NewReader(data)))
	})
}

// change serves c with do, as a [session.plannedStep].
func change[In any](s *session, c call.Task[In], do func(In) error) server.Handler {
	return server.Task(c, func(ctx context.Context, here nodemachine.Machine, request In) error {
		return s.plannedStep(ctx, here, c.Name, func() error { return do(request) })
	})
}

// always turns do into a task without a request, which never fails.
func always(do func()) func(call.None) error {
	return func(call.None) error {
		do()
		return nil
	}
}

// plannedStep is a [session.machineStep] that must be part of the plan, and holds the machine's lock.
func (s *session) plannedStep(ctx context.Context, here nodemachine.Machine, name string, do func() error) error {
	s.checkPlanned(s.m.name, name)
	return s.machineStep(Step{Name: name}, func() error { return holding(ctx, here, lock.Acquire, do) })
}

// machineStep runs do, which changes the machine, as a step of the process. It puts the machine before the step's name.
func (s *session) machineStep(step Step, do func() error) error {
	m := s.m
	needsDisk := step.Name != call.Reboot.Name // the machine's lock is in /run
	step.Name = m.name + " " + step.Name
	return s.step(step, func() error {
		if err := m.diskError(); err != nil && needsDisk {
			return err
		}
		inv, err := inventory.Read(m.Machine)
		if err != nil {
			return err
		}
		s.w.checkOwner(s.Process, m, inv.Owner())
		note := m.file(node.OperationFile)
		err = do()
		if !slices.Equal(note, m.file(node.OperationFile)) {
			m.touchOperation()
		}
		return err
	})
}

// acquireFunc takes a machine's lock, as [lock.Acquire] does.
type acquireFunc func(context.Context, nodemachine.Machine) (release func(), _ error)

// holding runs do under the machine's real lock, which checks the operation.
func holding(ctx context.Context, here nodemachine.Machine, acquire acquireFunc, do func() error) error {
	release, err := acquire(ctx, here)
	if err != nil {
		return err
	}
	defer release()
	return do()
}

// touchOperation gives the machine's note the virtual time.
func (m *machine) touchOperation() {
	_ = os.Chtimes(m.Path(node.OperationFile), time.Now(), time.Now()) // there may be none
}

func (m *machine) etcdOrigin(call.None) (node.EtcdOrigin, error) {
	return node.EtcdOrigin{ID: m.data.origin, HasData: m.data != etcdData{}, Running: m.has("etcd")}, nil
}

func (s *session) checkEtcd(call.None) (node.EtcdCheck, error) {
	if s.m.data.unexaminable {
		return node.EtcdCheck{}, syscall.EIO
	}
	return s.w.checkData(s.m.data), nil
}

func (s *session) claim(ctx context.Context, here nodemachine.Machine, r node.ClaimRequest) (claimed node.ClaimResult, err error) {
	err = s.machineStep(Step{Name: call.ClaimOperation.Name, Lock: true}, func() (err error) {
		if claimed, err = lock.Claim(ctx, here, r); claimed.Granted {
			s.m.touchOperation()
		}
		return err
	})
	return claimed, err
}

func (s *session) release(ctx context.Context, here nodemachine.Machine, o node.Operation) error {
	return s.machineStep(Step{Name: call.ReleaseOperation.Name, Lock: true}, func() error { return lock.Release(ctx, here, o) })
}

func (s *session) writeRecord(ctx context.Context, here nodemachine.Machine, record json.RawMessage) error {
	return s.machineStep(Step{Name: call.WriteRecord.Name}, func() error { return lock.WriteRecord(ctx, here, record) })
}

func (s *session) mergeAccess(_ context.Context, _ nodemachine.Machine, list json.RawMessage) error {
	step := Step{Name: call.MergeAccessList.Name, Lock: strings.HasSuffix(s.command.Name, "revoke")}
	return s.machineStep(step, func() error { return s.m.mergeAccess(list) })
}

func (s *session) restartAPIServer(ctx context.Context, here nodemachine.Machine, _ call.None) error {
	return s.machineStep(Step{Name: call.RestartAPIServer.Name}, func() error {
		return holding(ctx, here, lock.Acquire, func() error {
			s.m.make(s.m.resources[node.StaticPodID(layout.APIServer)])
			return nil
		})
	})
}

// backUp simulates only the place of a backup among the steps.
func (s *session) backUp(call.None) (schedule.Run, error) {
	return schedule.Run{}, s.machineStep(Step{Name: call.BackupNow.Name}, func() error { return nil })
}

func (s *session) moveDataAside(ctx context.Context, here nodemachine.Machine, _ call.None) (path string, _ error) {
	return "", s.plannedStep(ctx, here, call.MoveEtcdDataAside.Name, func() error {
		if s.m.has("etcd") {
			s.w.violate("the data on %s is moved while etcd runs", s.m.name)
		}
		s.m.replaceData(etcdData{})
		return nil
	})
}

func (s *session) reboot(ctx context.Context, here nodemachine.Machine, r node.RebootRequest) error {
	reboot := func() error {
		s.w.reboot(s.m, r)
		return nil
	}
	if !r.PowerOff {
		return s.plannedStep(ctx, here, call.Reboot.Name, reboot)
	}
	s.checkPlanned(s.m.name, call.Reboot.Name)
	// The cluster's lock could not be released after the control planes have powered off.
	step := Step{Name: call.Reboot.Name, Lock: s.m.isControlPlane() || s.w.live() == nil}
	return s.machineStep(step, func() error { return holding(ctx, here, lock.AcquireForShutdown, reboot) })
}
