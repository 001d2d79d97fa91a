package diagnose

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/shellquote"
	"github.com/slipway/slipway/internal/check/certificates"
	"github.com/slipway/slipway/internal/check/gauge"
	"github.com/slipway/slipway/internal/node"
)

const (
	mostSkew     = 10 * time.Second
	mostFindings = 100 // of one machine, which may say what it likes
	mostRestarts = 3
)

func checkMachine(e *Evidence, m *Machine) []*finding {
	if m.Unreached != "" {
		return []*finding{unreached(e, m)}
	}
	all := checkGauges(m)
	if m.FormerAddress.IsValid() {
		f := failure(hardware.of(m.Name), "the machine has a new address, which its programs do not know yet").
			seen("it was applied as "+m.FormerAddress.String()).fix("%s", registerRemedy(e))
		f.turn, all = late, append(all, f)
	}
	if m.GivenUp {
		all = append(all, failure(hardware.of(m.Name), "it has stopped, since a restore or a recovery has given it up").
			seen("the cluster goes on with other data; `journalctl -u slipway-access` says where").fix("%s", e.Remedies.UseAgain()))
	}
	if isBare(m) {
		f := failure(hardware.of(m.Name), "Kubernetes is not installed on the machine").
			seen("it has neither containerd nor a kubelet").fix("%s", registerRemedy(e))
		f.turn, all = late, append(all, f)
	} else {
		all = slices.Concat(all, checkDamage(e, m), checkCertificates(e, m), checkDrift(e, m), checkPrograms(e, m),
			checkOverlaps(e, m), checkEndpoint(e, m), checkNetwork(e, m))
	}
	if m.Skew.Abs() > mostSkew {
		all = append(all, advice(symptom.of(""), "its clock is %s off that of this computer", m.Skew.Abs().Round(time.Second)).
			seen("it says "+m.Time.UTC().Format(time.DateTime)+" UTC").fix("`timedatectl set-ntp true`, on the one that is wrong"))
	}
	if len(m.Hung) > 0 {
		all = append(all, failure(hardware.of(m.Name), "checks hang on the machine").seen(m.Hung...).fix("look for a dead disk or mount there: `journalctl -k`"))
	}
	if len(m.Kernel) > 0 {
		all = append(all, warning(remark.of(""), "its kernel has reported errors in the last hour").seen(m.Kernel...).fix("`journalctl -k` on the machine"))
	}
	for _, f := range all {
		f.Node = m.Name
	}
	return all[:min(len(all), mostFindings)]
}

// isBare reports whether none of the services of a node is installed on m.
func isBare(m *Machine) bool {
	isInstalled := func(p node.ProgramStatus) bool { return p.Trouble != node.NotInstalled }
	return len(m.Services) > 0 && !slices.ContainsFunc(m.Services, isInstalled)
}

func checkGauges(m *Machine) (out []*finding) {
	for _, g := range m.Gauges {
		if g.Path != "" {
			g.Path = shellquote.Name(g.Path)
		}
		if g.ReadOnly {
			out = append(out, failure(hardware.of(m.Name), "the file system of %s is read-only", g.Path).seen(m.Kernel...).
				fix("`journalctl -k` shows whether the disk fails; if it is sound: `mount -o remount,rw %s`", shellquote.Name(g.Path)))
		}
		p, low := gauge.Judge(g)
		if !low {
			continue
		}
		f := failure(hardware.of(m.Name), "%s", p.What)
		switch {
		case g.Kind == node.EtcdQuota:
			f = failure(etcdProcess.of(m.Name), "%s", p.What)
		case p.Warning:
			f = advice(pressure.of(m.Name), "%s", p.What)
		}
		out = append(out, f.seen(p.Evidence...).fix("%s", p.Remedy))
	}
	return out
}

// controllerRoles explains only failures that have no other evidence, because an error in a log may be old.
var controllerRoles = cfg.of("controller roles")

// deniedController matches RBAC's refusal of a controller. Quotas and admission also say "forbidden".
var deniedController = regexp.MustCompile(`User \\*"system:serviceaccount:kube-system:[a-z-]+\\*" cannot`)

// deniedScheduler matches RBAC's refusal of the scheduler.
var deniedScheduler = regexp.MustCompile(`User \\*"system:kube-scheduler\\*" cannot`)

// restoreRoles is the remedy for a missing permission of one of Kubernetes' own programs.
const restoreRoles = "an API server restores Kubernetes' own roles and bindings when it starts; restart one, " +
	"which interrupts the API if it is the only one. On a control plane: `crictl stop --timeout 30 $(crictl ps -q --namespace '^kube-system$' --name '^kube-apiserver$')`"

// damagedCheckpoint matches the kubelet's error about a file in which it keeps the CPUs or the memory of its pods.
var damagedCheckpoint = regexp.MustCompile(`could not restore state from checkpoint.*/((?:cpu|memory)_manager_state)`)

// checkDamage reports the files that a machine's programs cannot use any more.
func checkDamage(e *Evidence, m *Machine) (out []*finding) {
	for _, d := range m.Damaged {
		f := warning(programKind(strings.TrimSuffix(d.Unit, ".service")).of(m.Name), "%s is damaged", d.Path).seen(d.Why)
		switch f.Warning = d.Unit == ""; d.Unit {
		case layout.ContainerdService:
			f.fix("have the store moved aside and built again; all containers of the machine restart: %s", e.Repair)
		default:
			f.fix("have it moved aside and made again: %s", e.Repair)
		}
		out = append(out, f)
	}
	return out
}

// serviceRemedy returns the remedy for a systemd service that does not work. A machine that kubeadm made reports no
// damaged files, so the log is searched for one.
func serviceRemedy(p node.ProgramStatus) string {
	if match := damagedCheckpoint.FindStringSubmatch(p.LastError); match != nil {
		return fmt.Sprintf("pods that have CPUs or memory of their own must be restarted afterwards; on the machine: "+
			"`mv %s/%s %[1]s/%[2]s.damaged && systemctl restart kubelet`", layout.Kubelet, match[1])
	}
	return fmt.Sprintf("`journalctl -u %s -n 50` shows its log; on the machine: `systemctl restart %[1]s`", shellquote.Name(p.Name))
}

// manifestPath matches a file in the directory of static pods whose name is safe between single quotes.
var manifestPath = regexp.MustCompile(`^` + layout.Manifests + `/\w[\w.~#-]*$`)

// copyRemedy returns the remedy for a second manifest of a static pod. path is that of the copy, or "".
func copyRemedy(path string) string {
	if !manifestPath.MatchString(path) {
		return "move the copy out of " + layout.Manifests + " on the machine"
	}
	return "on the machine: `mv --backup=numbered '" + path + "' /root/`"
}

func checkPrograms(e *Evidence, m *Machine) (out []*finding) {
	for _, p := range m.Services {
		if p.Trouble == node.NotInstalled { // an installation was interrupted
			f := broken(m, p, registerRemedy(e))
			f.turn, out = late, append(out, f)
		} else if p.Trouble != "" {
			out = append(out, broken(m, p, serviceRemedy(p)))
		}
	}
	for _, p := range m.StaticPods {
		logs := "on the machine: tail /var/log/pods/*_" + shellquote.Name(p.Name) + "-*/*/*.log, and look at its file in " + layout.Manifests
		switch {
		case p.Trouble == node.TwoManifests:
			out = append(out, broken(m, p, copyRemedy(p.Copy)))
		case p.Name == "etcd" && m.DamagedData != "":
			out = append(out, damagedEtcd(e, m))
		case p.Trouble != "" && p.Name == "etcd":
			out = append(out, brokenEtcd(e, broken(m, p, logs), p))
		case p.Trouble != "":
			out = append(out, broken(m, p, logs))
		case p.Name == layout.Scheduler && deniedScheduler.MatchString(p.LastError):
			out = append(out, suspect(scheduling.of(""), "kube-scheduler lacks permissions").seen("log: "+p.LastError).
				fix("%s", restoreRoles))
		case p.Name == layout.ControllerManager && deniedController.MatchString(p.LastError):
			out = append(out, suspect(controllerRoles, "a controller of kube-controller-manager lacks permissions").seen("log: "+p.LastError).
				fix("%s", restoreRoles))
		}
		if p.Trouble == "" && p.Restarts >= mostRestarts {
			out = append(out, advice(remark.of(""), "%s has restarted in the last minutes", p.Name).seen(fmt.Sprint(p.Restarts, " restarts so far")).fix("%s", logs))
		}
	}
	return out
}

// broken returns the finding about a program that fails. A stall has a remedy of its own.
func broken(m *Machine, p node.ProgramStatus, remedy string) *finding {
	f := failure(programKind(p.Name).of(m.Name), "%s %s", p.Name, p.Trouble).seen(p.Detail)
	switch p.Stall {
	case node.Suspended:
		f.What += ": a signal has suspended it"
		return f.fix("on the machine: `kill -CONT %d`", p.PID)
	case node.WaitsForDisk:
		f.What += ": it waits for a disk"
		return f.seen(m.Kernel...).fix("on the machine: stop the heavy writers that `systemd-cgtop --order=io` shows; " +
			"if there are none, `journalctl -k` shows a failing disk or mount")
	case node.WaitsForCPU:
		f.What += ": it gets almost no CPU time"
		return f.fix("on the machine: stop or limit the programs that `systemd-cgtop --order=cpu` shows first; "+
			"if the machine is idle, remove the CPU limit of %s", shellquote.Name(p.Name))
	}
	return f.seen(labelled("log", p.LastError)).fix("%s", remedy)
}

func checkCertificates(e *Evidence, m *Machine) (out []*finding) {
	for _, c := range certificates.Judge(m.Certificates, m.Time, e.Remedies) {
		f := &finding{Problem: c.Problem, part: remark.of(""), advisory: !strings.Contains(c.What, "cannot be read")}
		if c.Broken != "" {
			f.part = readerOf(c.Broken).of(m.Name)
		}
		out = append(out, f)
	}
	return out
}
