package clustertest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/node"
)

// How long the parts of maintenance take.
const (
	jobTime      = 3 * time.Second
	slowJobTime  = 3 * time.Minute
	shutdownTime = 2 * time.Second
	offTime      = 15 * time.Second
)

// uptime is the boots of a machine, and the operator's commands that have run on it.
type uptime struct {
	boots    int       // how often it has rebooted
	rebootAt time.Time // when a reboot was asked for; zero if none is under way
	staysOff bool      // it was asked to power off, and nobody has switched it on since
	jobs     []job
}

// job is one run of an operator's command. The simulation knows "patch", which makes a reboot required, "fail",
// "slow", and "crash", which resets the machine.
type job struct {
	node.JobRequest
	boot    string
	started time.Time
}

func (m *machine) bootID() string { return fmt.Sprint(m.name, "-boot-", m.boots) }

// followReboot takes a machine that reboots through its shutdown and its start.
func (m *machine) followReboot() {
	since := time.Since(m.rebootAt)
	if m.rebootAt.IsZero() || since < shutdownTime {
		return
	}
	if m.off = m.staysOff || since < shutdownTime+offTime; m.off {
		return
	}
	for name, p := range m.programs {
		p.started = m.rebootAt.Add(shutdownTime + offTime)
		m.programs[name] = p
	}
	m.boots, m.rebootAt = m.boots+1, time.Time{}
}

func (m *machine) maintenanceStatus(ask node.MaintenanceRequest) (node.MaintenanceStatus, error) {
	s := node.MaintenanceStatus{Boot: m.bootID(), ShuttingDown: !m.rebootAt.IsZero()}
	for _, j := range m.jobs {
		takes := jobTime
		if j.Command == "slow" {
			takes = slowJobTime
		}
		runs := j.boot == s.Boot && time.Since(j.started) < takes
		if runs {
			s.Running = j.ID
		}
		if ask.RebootReason && j.boot == s.Boot && j.Command == "patch" {
			s.RebootReason = "it was patched"
		}
		if j.ID != ask.Job {
			continue
		}
		if s.JobBoot = j.boot; !runs && j.Command != "crash" {
			s.ExitCode = new(map[string]int{"fail": 100}[j.Command])
		}
		if ask.Output {
			s.Output = []byte(j.Command + " on " + m.name + "\n")
		}
	}
	return s, nil
}

func (w *World) startJob(m *machine, r node.JobRequest) error {
	if slices.ContainsFunc(m.jobs, func(j job) bool { return j.ID == r.ID }) {
		return nil
	}
	if s, _ := m.maintenanceStatus(node.MaintenanceRequest{}); s.Running != "" {
		return errors.New("an earlier command still runs")
	}
	w.checkOut(m, "runs a command")
	m.jobs = append(slices.Clone(m.jobs), job{r, m.bootID(), time.Now()})
	if r.Command == "crash" {
		m.rebootAt = time.Now()
	}
	return nil
}

func (w *World) reboot(m *machine, r node.RebootRequest) {
	if r.Boot != m.bootID() || !m.rebootAt.IsZero() {
		return
	}
	if r.PowerOff {
		w.checkStopped(m)
		m.rebootAt, m.staysOff = time.Now(), true
		return
	}
	w.checkOut(m, "reboots")
	if c := w.live(); m.isControlPlane() && len(c.members) > 1 && c.leader == m.data.member {
		w.violate("%s reboots while it leads etcd", m.name)
	}
	m.rebootAt = time.Now()
}

// checkOut reports a violation unless m is drained, and no other machine of its role is down or about to be.
func (w *World) checkOut(m *machine, does string) {
	objects := w.clusters[w.serving].store.objects
	if field(objects[nodeKey(m)], "spec", "unschedulable") != true || objects[podKey(m)] != nil {
		w.violate("%s %s, and is not drained", m.name, does)
	}
	for _, o := range w.machines {
		if o != m && o.last != nil && o.isControlPlane() == m.isControlPlane() &&
			(!o.rebootAt.IsZero() || !o.off && !w.healthy(o)) {
			w.violate("%s %s before %s is back", m.name, does, o.name)
		}
	}
}

// checkStopped reports a violation if m powers off before its workload has ended, or before a worker that it can reach.
func (w *World) checkStopped(m *machine) {
	if c := w.live(); c != nil && c.store.objects[podKey(m)] != nil {
		w.violate("%s powers off, and still has a pod", m.name)
	}
	for _, o := range w.machines {
		if m.isControlPlane() && !o.isControlPlane() && o.last != nil && !o.off && !o.hangs && o.access != SSHDropped {
			w.violate("%s powers off before %s", m.name, o.name)
		}
	}
}

// IsOff reports whether the named machine is off.
func (w *World) IsOff(name string) (off bool) {
	w.edit(name, func(m *machine) { m.followReboot(); off = m.off })
	return off
}

// Maintained returns how often the named machine has run an operator's command, and how often it has rebooted.
func (w *World) Maintained(name string) (jobs, reboots int) {
	w.edit(name, func(m *machine) { jobs, reboots = len(m.jobs), m.boots })
	return jobs, reboots
}

// IsCordoned reports whether the named node takes no pods.
func (w *World) IsCordoned(name string) (cordoned bool) {
	w.edit(name, func(m *machine) {
		cordoned = field(w.clusters[w.serving].store.objects[nodeKey(m)], "spec", "unschedulable") == true
	})
	return cordoned
}

// Cordon cordons the named node, as kubectl does.
func (w *World) Cordon(name string) {
	w.edit(name, func(m *machine) {
		c := w.live()
		c.put(nodeKey(m), merge(c.store.objects[nodeKey(m)], object{"spec": object{"unschedulable": true}}))
	})
}
