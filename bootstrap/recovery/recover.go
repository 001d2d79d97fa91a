// Package recovery rebuilds etcd from one surviving member after the quorum is lost permanently. recover.go has the whole
// procedure, and plan.go decides whether it may run.
package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/survivor"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Options are the flags of [Recover].
type Options recoveryplan.Command

// Plan is the plan of [Recover] or [Abandon]. Its value is nil if only the apply is left of a recovery.
type Plan = operation.Result[*statedir.Recovery]

// Recover returns the operation that makes the surviving member the only one, or resumes an unfinished recovery. The
// cluster keeps its ID, so an old member that starts again learns that it was removed, and stops.
//
// The recovery ends when the survivor serves. The ordinary apply follows, unless [Blockers] names a machine. A cluster
// made by hand has no file to apply: its machines leave and join by themselves.
func Recover(opts Options) operation.Operation[*Plan] {
	return operation.Returning(operation.Recover, func(ctx context.Context, via *reach.Reach, p *Plan) error {
		kept, err := openRecovery(ctx, via, opts.Gone)
		if err != nil {
			return err
		}
		if kept == nil && awaitsApply(ctx, via) {
			p.Steps = apply.Follow(via, &p.Plan)
			return nil
		}
		absent, err := findAbsent(ctx, via, cmp.Or(kept, new(statedir.Recovery)))
		if err != nil {
			return err
		}
		if p.Value, err = decide(ctx, via, kept, absent, recoveryplan.Command(opts)); err != nil {
			return err
		}
		r, hasFile := p.Value, via.LocalNode == ""
		p.Subject = r.Survivor
		p.Risks = slices.Concat(
			plan.RebuildEtcd.Says("etcd continues from the data of "+r.Survivor+" alone", r.Survivor),
			plan.PresumeDead.Lists("These machines must stay off", r.Silent()),
		)
		p.Steps = slices.Concat(
			step.StoppingAPI(steps(via, r, hasFile)),
			step.If(hasFile && len(Blockers(r, via.Cluster)) == 0, apply.Follow(via, &p.Plan)),
		)
		return nil
	})
}

// awaitsApply reports whether a recovery has ended, and the apply that follows it can run now. The same command then
// finishes what it has begun.
func awaitsApply(ctx context.Context, via *reach.Reach) bool {
	unfinished := via.Dir.State().Unfinished
	if unfinished.Aftermath == nil || unfinished.Restored() != nil {
		return false
	}
	allAnswer := !slices.ContainsFunc(via.ControlPlanes(), func(m *reach.Machine) bool { return m.Host == nil })
	return allAnswer && via.AnyServing(ctx)
}

// steps returns the steps of the recovery r, in their order. decide must have returned r for the same reach.
func steps(via *reach.Reach, r *statedir.Recovery, needsApply bool) []plan.Step {
	m := controlPlaneNamed(via, r.Survivor)
	only := []*reach.Machine{m}
	return slices.Concat(
		step.If(!r.Resumed, slices.Concat(
			step.New("snapshot", "its data is copied to the state directory",
				func(ctx context.Context) error { return snapshotSurvivor(ctx, via, m, r) }, r.Survivor),
			step.New("quorum", "the lost members are looked for once more",
				func(ctx context.Context) error { return guardLost(ctx, via, r) }),
			step.New("journal", "the recovery is noted; other commands are refused until it ends",
				func(ctx context.Context) error { return beginJournal(ctx, via, m, r) }),
		)),
		step.OnMachines(via, "stop", "etcd and API server stop", only,
			func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
				return m.StopPods(ctx, sink, layout.APIServer, "etcd")
			}),
		survivor.Steps(via, m, quorum.Reached(via), func(ctx context.Context) (string, int64, error) {
			err := noteForced(ctx, via, r)
			return r.ID(), r.Base, err
		}),
		step.OnMachines(via, "start", "etcd and API server start", only,
			func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
				return survivor.ExplainLoss(ctx, via, m, startSurvivor(ctx, via, m, r, sink))
			}),
		step.New("finish", "the recovery is recorded",
			func(ctx context.Context) error { return finishRecovery(ctx, via, r, needsApply) }),
	)
}

// Blockers names the control planes that c still declares, and that were silent in the recovery r. No apply can run until
// they answer or leave the file.
func Blockers(r *statedir.Recovery, c *config.Cluster) (names []string) {
	for _, n := range c.ControlPlanes() {
		if slices.ContainsFunc(r.Others, func(o statedir.OtherControlPlane) bool { return o.Silent && o.Address == n.Address.String() }) {
			names = append(names, n.Name)
		}
	}
	return names
}

// snapshotSurvivor saves a snapshot of the survivor's data in the state directory. If that fails, the recovery goes on:
// the data itself is kept on the survivor, too.
func snapshotSurvivor(ctx context.Context, via *reach.Reach, m *reach.Machine, p *statedir.Recovery) error {
	return via.RunStage("snapshot", func(sink event.Sink) (err error) {
		if p.Snapshot, err = survivor.Snapshot(ctx, via, m, sink); err != nil && ctx.Err() == nil {
			event.Warn(sink, fmt.Sprintf("no snapshot of what %s has: %v; its data is moved aside there", m.Node.Name, err))
		}
		return context.Cause(ctx)
	})
}

// guardLost refuses to go on if the cluster has come back since the recovery was planned. The snapshot may have taken
// minutes.
func guardLost(ctx context.Context, via *reach.Reach, p *statedir.Recovery) error {
	return via.RunStage("quorum", func(event.Sink) error {
		absent, err := findAbsent(ctx, via, p)
		if err != nil {
			return err
		}
		alive := guardNoLife(ctx, via, absent, (*reach.Machine).ProbeAgain, exit.Failed)
		_, hasLeader := guardLeader(ctx, via) // last, because the probes take seconds
		return cmp.Or(hasLeader, alive)
	})
}

// beginJournal records the recovery together with the survivor's manifests, before they are removed.
func beginJournal(ctx context.Context, via *reach.Reach, m *reach.Machine, p *statedir.Recovery) error {
	files, err := readManifests(ctx, m)
	if err != nil {
		return exit.OnNode(m.Node.Name, err)
	}
	if p.Etcd, p.APIServer = files[layout.EtcdManifest], files[layout.APIServerManifest]; len(p.Etcd) == 0 ||
		len(p.APIServer) == 0 {
		return exit.Unfit(m.Node.Name, "it lacks "+layout.EtcdManifest+" or "+layout.APIServerManifest,
			"it was no whole control plane; --survivor names another")
	}
	return record.Decide(ctx, via, func(s *statedir.State) { s.BeginRecovery(p) })
}

// readManifests returns the manifests of etcd and of the API server on m, by path. One that is missing comes from the
// state that the machine last had as a whole.
func readManifests(ctx context.Context, m *reach.Machine) (map[string][]byte, error) {
	paths := []string{layout.EtcdManifest, layout.APIServerManifest}
	files, err := reach.ReadFiles(ctx, m, append(paths, node.LastStateFile))
	if err != nil {
		return nil, err
	}
	var last node.State
	if json.Unmarshal(files[node.LastStateFile], &last) != nil {
		return files, nil // the caller reports what is missing
	}
	for _, r := range last.Resources {
		if r.File != nil && slices.Contains(paths, r.File.Path) && len(files[r.File.Path]) == 0 {
			files[r.File.Path] = r.File.Content
		}
	}
	return files, nil
}

// noteForced records that the survivor is a separate cluster from now on, and the revision at which that begins. It is far
// above any that a client can have seen: nobody knows how far ahead the lost members were.
func noteForced(ctx context.Context, via *reach.Reach, p *statedir.Recovery) error {
	if p.Base == 0 {
		p.Base = statedir.RevisionBeyond(max(p.Revision, p.Reached), time.Now())
	}
	p.Forced = true
	return record.Decide(ctx, via, func(s *statedir.State) { s.Unfinished.Recovery = p })
}

// startSurvivor starts the survivor's etcd with its old manifest, and then its API server.
func startSurvivor(ctx context.Context, via *reach.Reach, m *reach.Machine, p *statedir.Recovery, sink event.Sink) error {
	if err := putManifest(ctx, via, m, "etcd", p.Etcd, sink); err != nil {
		return err
	}
	if err := waitSingleMember(ctx, via, m, sink); err != nil {
		return err
	}
	if err := putManifest(ctx, via, m, layout.APIServer, p.APIServer, sink); err != nil {
		return err
	}
	return install.WaitEtcdAndAPIServer(ctx, via, m, sink)
}

// putManifest writes the old manifest of a static pod back to the survivor.
func putManifest(ctx context.Context, via *reach.Reach, m *reach.Machine, pod string, manifest []byte, sink event.Sink) error {
	return m.Converge(ctx, components.StaticPodState(via.Certs.ClusterID(), m.Node.Name, pod, manifest), sink)
}

// waitSingleMember waits until m's member votes and is the only member.
func waitSingleMember(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) error {
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink,
		m.Condition("its etcd member is the only one, and votes", func(ctx context.Context) error {
			client, err := m.Etcd()
			if err != nil {
				return err
			}
			err = client.CheckHealthy(ctx)
			if err == nil {
				members, listErr := client.Members(ctx)
				if err = listErr; err == nil && len(members) != 1 {
					err = fmt.Errorf("there are %d members", len(members))
				}
			}
			return errors.Join(err, client.Close())
		}))
}

// finishRecovery deletes the entries of the other members, which will join as new ones, and ends the recovery. With
// needsApply, it leaves what the operator has confirmed to the next apply.
func finishRecovery(ctx context.Context, via *reach.Reach, p *statedir.Recovery, needsApply bool) error {
	others, err := p.OtherNodes()
	if err != nil {
		return err
	}
	return endRecovery(ctx, via, operation.Recover, func(s *statedir.State) {
		for _, n := range others {
			if !slices.Contains(p.Silent(), n.Name) {
				continue
			}
			s.AddNotices(statedir.Notice{StopNotice: via.Certs.StopNotice(via.Certs.ClusterID(), p.Base), To: n.Address})
			if !slices.Contains(s.GivenUp, n.Address) {
				s.GivenUp = append(s.GivenUp, n.Address)
			}
		}
		kept := membership.Entries{}
		if entry, known := s.Members[p.Survivor]; known {
			kept[p.Survivor] = entry
		}
		s.Members = kept
		if needsApply {
			s.BeginAftermath(p.Base, p.Silent())
			s.Unfinished.Aftermath.DataLost = p.GivenUp
		}
	})
}

// endRecovery removes the recovery from the state and makes the change, both at once. Then it adds an entry for the command
// to the record.
func endRecovery(ctx context.Context, via *reach.Reach, command operation.Kind, change func(*statedir.State)) error {
	if err := via.Dir.Update(func(s *statedir.State) {
		s.EndReplacement()
		change(s)
	}); err != nil {
		return err
	}
	if err := record.Amend(ctx, via, nil, string(command), record.Amendment{Members: via.Dir.State().Members}); err != nil {
		event.Warn(via.Sink, err.Error()) // the cluster serves, and the next apply writes the record
	}
	return nil
}
