package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/doctor"
	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/maintain"
	"github.com/slipway/slipway/bootstrap/power"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/recovery"
	"github.com/slipway/slipway/bootstrap/restore"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/remedy/remedytest"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/pki"
)

// operator is a [remedytest.Operator] in a World. It is also that operator's [remedytest.Cluster].
type operator struct {
	remedytest.Operator
	t         *testing.T
	w         *World
	extra     string            // more blocks of the cluster file
	held      string            // as in [file]
	addresses map[string]string // of the nodes that have moved
	endpoint  string            // as in [file]
	lastAt    string            // the machine of the last command
	changes   int               // commands that have changed something
}

func (o *operator) file() file {
	return file{version: o.Kubernetes, nodes: strings.Join(o.Nodes, " "), extra: o.extra, held: o.held, addresses: o.addresses, endpoint: o.endpoint}
}

// Run implements [remedytest.Cluster]. An invalid file ends the test.
func (o *operator) Run(_ remedytest.File, args []string) []remedytest.Problem {
	time.Sleep(2 * time.Minute) // a person is slow, so Kubernetes has noticed all
	_, problems := o.runWith(args, Fault{})
	return problems
}

// runWith runs a command line of slipway with a fault, and returns what it complains of.
func (o *operator) runWith(args []string, fault Fault) (*Process, []remedytest.Problem) {
	var problems []remedytest.Problem
	c := o.parse(args, &problems)
	o.lastAt = o.At
	p := o.w.Run(c, fault)
	hasChanged := slices.ContainsFunc(p.Steps, func(s Step) bool { return !s.Lock })
	if hasChanged {
		o.changes++
	}
	if p.Err != nil {
		problems = problemsOf(p.Err)
		for i := range problems {
			problems[i].IsRefusal = !hasChanged && !c.Examines && exit.Code(p.Err) != exit.Skipped
		}
		return p, problems
	}
	if args[0] == "rollback" { // as its last line says
		o.Kubernetes, _ = Versions()
	}
	if o.At != "" {
		o.noteMembers(args)
	}
	return p, problems
}

func newProblem(text, advice string, nodes ...string) remedytest.Problem {
	p := remedytest.Problem{Nodes: slices.DeleteFunc(nodes, func(name string) bool { return name == "" }), Text: text}
	p.Remedy, p.Actions = remedy.Call(nil).Parse(advice)
	return p
}

func problemsOf(err error) (problems []remedytest.Problem) {
	if _, inFile := errors.AsType[*hclfile.Error](err); inFile { // its text has the remedy
		return []remedytest.Problem{newProblem("the file is refused", err.Error())}
	}
	for _, f := range ui.Failures(err) {
		problems = append(problems, newProblem(f.Error, f.Remedy, f.Node))
	}
	return problems
}

// parse returns the command that cmd/slipway runs for args and --yes. Doctor puts its failures into findings.
func (o *operator) parse(args []string, findings *[]remedytest.Problem) Command {
	flags := pflag.NewFlagSet("slipway", pflag.ContinueOnError)
	gone, accepted := flags.StringSlice("gone", nil, ""), flags.StringArray("accept", nil, "")
	finish, abandon := flags.Bool("finish", false, ""), flags.Bool("abandon", false, "")
	except, minWorkers := flags.StringSlice("except", nil, ""), flags.Int("min-workers", -1, "")
	identities, caHash := flags.StringArray("identity", nil, ""), flags.String("ca-hash", "", "")
	version, takeOver := flags.String("kubernetes", "", ""), flags.Bool("take-over", false, "")
	job, reboot := flags.String("run", "", ""), flags.String("reboot", string(maintain.IfRequired), "")
	patch := flags.StringP("patch", "p", "", "")
	must(o.t, flags.Parse(args))
	risks := map[string][]string{}
	for _, text := range *accepted {
		name, values, _ := strings.Cut(text, "=")
		risks[name] = append(risks[name], strings.Split(values, ",")...)
	}
	accepts := func(risk string) bool { return risks[risk] != nil }
	overrule := strings.Join(risks["revert"], "")

	name, last := strings.Join(flags.Args(), " "), flags.Arg(flags.NArg()-1)
	if c, ok := o.parseByHand(name, accepts); ok {
		return c
	}
	from := restore.Options{Path: last, Gone: *gone, Overrule: overrule, Anew: accepts("start-over"), DropLater: accepts("older-backup"),
		Trust: accepts("unproven-backup"), TrustRetired: accepts("retired-key"), Identities: *identities, CAHash: *caHash,
		AllowReuse: risks["reuse"]}
	var do func(context.Context, *reach.Reach) error
	outage := false
	switch {
	case name == "etcd status":
		do = func(ctx context.Context, via *reach.Reach) error {
			s, err := admin.Status(ctx, via, admin.StatusOptions{})
			for _, p := range ptr.Deref(s, status.Etcd{}).Problems {
				*findings = append(*findings, newProblem(p.Message(), p.Remedy, p.Node))
			}
			return err
		}
	case name == "doctor", name == "status":
		do = func(ctx context.Context, via *reach.Reach) (err error) {
			*findings, err = examine(ctx, via)
			return err
		}
	case name == "apply", name == "rollback":
		do = func(ctx context.Context, via *reach.Reach) error {
			return planAndRun(ctx, via, apply.Options{Rollback: name == "rollback", Manifests: name == "apply", SkipUnreachable: true,
				Forget: *gone, TakeOver: *takeOver, DataLost: risks["data-loss"], AllowReuse: risks["reuse"], Overrule: overrule})
		}
	case name == "kubectl delete node "+last, name == "kubectl patch mutatingwebhookconfiguration "+last:
		do = func(ctx context.Context, via *reach.Reach) error {
			if err := via.LoadCerts(); err != nil {
				return err
			}
			client, err := via.PlanesAPI(ctx, via.Cluster.ControlPlanes())
			if err != nil {
				return err
			}
			if *patch != "" {
				_, err := client.Typed.AdmissionregistrationV1().MutatingWebhookConfigurations().
					Patch(ctx, last, types.StrategicMergePatchType, []byte(*patch), metav1.PatchOptions{})
				return err
			}
			return client.Typed.CoreV1().Nodes().Delete(ctx, last, metav1.DeleteOptions{})
		}
	case name == "destroy":
		do, outage = func(ctx context.Context, via *reach.Reach) error {
			err := agreed(apply.Destroy(apply.DestroyOptions{SkipUnreachable: accepts("skip-machines")}))(ctx, via)
			isLeft := func(name string) bool { return !slices.Contains(o.Dead, name) && strings.Contains(err.Error(), name) }
			if exit.Code(err) == exit.Skipped && !slices.ContainsFunc(o.Nodes, isLeft) {
				return nil
			}
			return err
		}, true
	case name == "etcd recover" && *abandon:
		do, outage = agreed(recovery.Abandon()), true
	case name == "etcd recover":
		do, outage = agreed(recovery.Recover(recovery.Options{Gone: *gone, DataLost: risks["data-loss"]})), true
	case name == "backup restore "+last:
		do, outage = func(ctx context.Context, via *reach.Reach) error { return agreed(restore.Operation(from))(ctx, via) }, true
	case name == "etcd remove "+last:
		do = agreed(admin.Remove(admin.RemoveOptions{Member: last}))
	case name == "certs rotate" && *finish:
		do = agreed(rotate.Finish(rotate.Options{Force: accepts("broken-workloads")}))
	case name == "certs rotate":
		do = agreed(rotate.Rotate(rotate.Options{Force: accepts("broken-workloads")}))
	case name == "certs extend":
		do = agreed(rotate.Extend(nil))
	case name == "maintain":
		do = agreed(maintain.Maintain(maintain.Options{
			Command: *job, Reboot: maintain.Reboot(*reboot), Again: accepts("start-over"), Repeat: risks["repeat"], AssumeDone: risks["assume-done"],
		}))
	case name == "node in "+last:
		do = agreed(maintain.In(last, accepts("unhealthy-node")))
	case name == "node lost "+last:
		do = agreed(power.DeclareLost(last))
	case name == "node out "+last:
		do = agreed(maintain.Out(last))
	case name == "stop":
		do, outage = o.file().stop(o.t, o.w, accepts("unclean-stop"), nil).Do, true
	case name == "start":
		do, outage = agreed(maintain.Start(maintain.StartOptions{Except: *except, MinWorkers: *minWorkers, Wait: time.Minute})), true
	default:
		o.t.Fatalf("DEAD END: the operator cannot run slipway %s", name)
	}
	var c Command
	switch {
	case o.At == "":
		c = o.file().command(o.t, o.w, name, do)
	case args[0] == "backup":
		c = Command{Name: name, On: o.At, Do: do, Load: func(l reach.Local) (c *config.Cluster, err error) {
			here := restore.LocalOptions{Local: l, Archive: last, Node: o.At, Kubernetes: *version}
			if c, _, from.Others, err = here.Cluster(o.t.Context()); err == nil {
				c.Bundle = o.w.Bundle(c.Kubernetes)
			}
			return c, err
		}}
	default:
		c = onNode(o.At, name, "", do)
	}
	c.Outage, c.Examines = outage, name == "doctor" || strings.HasSuffix(name, "status")
	c.Unlocked = strings.HasPrefix(name, "node lost") || args[0] == "kubectl"
	c.Options = reach.Options{ReadOnly: c.Examines, BreakLock: accepts("break-lock"), ReplacesOriginal: accepts("replace-original")}
	if name == "stop" { // it waits for a Lease that was left only for twice this time
		c.Options.Timeout = time.Minute
	}
	return c
}

// examine returns the failures that doctor finds in what the simulation has: machines, etcd, Nodes and operations.
func examine(ctx context.Context, via *reach.Reach) (problems []remedytest.Problem, _ error) {
	x, err := doctor.ExamineCluster(ctx, via, diagnose.Object{})
	if err != nil {
		return nil, err
	}
	x.DaemonSets.Items = slices.DeleteFunc(x.DaemonSets.Items, func(d appsv1.DaemonSet) bool { return d.Name != proxyName && d.Name != networkName })
	if x.Brief = true; x.Status != nil {
		x.Status.ControlPlane, x.Status.Charts, x.Status.Network = nil, nil, nil
		s := x.Survey
		x.Survey = diagnose.Survey{
			Declared: diagnose.Declared{Cloud: s.Declared.Cloud}, Remedies: s.Remedies, Removed: s.Removed, Away: s.Away, Etcd: s.Etcd,
			Restore: s.Restore, Recovery: s.Recovery, Unfinished: s.Unfinished, Version: s.Version, Upgrade: s.Upgrade, Planes: s.Planes,
			Unwritable: s.Unwritable,
		}
		x.Survey.Etcd = slices.DeleteFunc(x.Survey.Etcd, func(p check.Problem) bool { return p.Topic == "" })
		for _, n := range s.Nodes {
			x.Survey.Nodes = append(x.Survey.Nodes, diagnose.DeclaredNode{
				Name: n.Name, Kubernetes: n.Kubernetes, Facts: node.Facts{EtcdData: n.Facts.EtcdData}, Error: n.Error,
			})
		}
	}
	for _, found := range withWebhook(diagnose.Cluster(&x.Evidence).Findings, x.Evidence) {
		if !found.Warning {
			problems = append(problems, newProblem(found.What+": "+strings.Join(found.Evidence, "; "), found.Remedy, found.Nodes...))
		}
	}
	return problems, nil
}

// withWebhook adds the finding about a dead webhook to those of a brief examination, in the place that a full one gives it.
func withWebhook(brief []status.Finding, e diagnose.Evidence) []status.Finding {
	if len(e.Mutating.Items) == 0 {
		return brief
	}
	e.Brief = false
	place := 0
	for _, found := range diagnose.Cluster(&e).Findings {
		if strings.Contains(found.What, "admission webhook") {
			return slices.Insert(brief, min(place, len(brief)), found)
		}
		if slices.ContainsFunc(brief, func(f status.Finding) bool { return f.What == found.What }) {
			place++
		}
	}
	return brief
}

// Repair implements [remedytest.Cluster].
func (o *operator) Repair(name string, part remedytest.Part) (wasBroken bool) {
	if name == "" {
		o.w.edit("cp-1", func(*machine) { wasBroken = o.w.repairOperatorDisk() })
		return wasBroken
	}
	wasOff := part == remedytest.Access && o.w.IsOff(name)
	if wasOff {
		o.w.PowerOn(name)
		time.Sleep(time.Minute)
	}
	o.w.edit(name, func(m *machine) {
		before := m.faults()
		switch part {
		case remedytest.Access: // a machine that hangs is switched off and on
			m.cutOff, m.hangs, m.access = false, false, m.access&HostKeyChanged
		case remedytest.Disk:
			m.diskFault, m.hangs = DiskSound, false
		case remedytest.HostKey:
			m.access &^= HostKeyChanged
		}
		wasBroken = wasOff || m.faults() != before
	})
	return wasBroken
}

// faults describes what an operator can repair on a machine that is on.
func (m *machine) faults() string { return fmt.Sprint(m.cutOff, m.hangs, m.access, m.diskFault) }

// Fingerprint implements [remedytest.Cluster]. It leaves out times and revisions.
func (o *operator) Fingerprint() string {
	w := o.w
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	var b strings.Builder
	fmt.Fprintln(&b, w.faultyDir)
	if dir, err := statedir.OpenReadOnly(filepath.Join(w.Dir, "state")); err == nil {
		fmt.Fprintln(&b, safefile.Exists(filepath.Join(w.Dir, "state")), dir.State().VersionChange().Unfinished(),
			dir.State().Unfinished.Aftermath != nil,
			dir.State().Unfinished.Takeover)
	}
	for _, m := range w.machines {
		if dir, err := statedir.OpenReadOnly(m.Path(layout.LocalState)); err == nil {
			fmt.Fprint(&b, dir.State().Unfinished.Aftermath != nil)
		}
		fmt.Fprintln(&b, m.off, m.faults(), m.network.isUp, m.partial, m.fromKubeadm, len(m.resources), len(m.aside), m.data.member, m.data.damaged, m.boots,
			len(m.jobs), m.Exists(node.OperationFile), bytes.Contains(m.file(node.RecordFile), []byte(`"takeover":true`)), node.Hash(m.file(pki.KeyringPath)))
		for _, name := range slices.Sorted(maps.Keys(m.programs)) {
			fmt.Fprint(&b, name, m.programs[name].version, m.programs[name].settings)
		}
	}
	if c := w.live(); c != nil {
		fmt.Fprint(&b, c.members, c.hasDeadWebhook(), c.store.objects["configmaps/kube-system/slipway-maintenance"], c.store.objects[declarationKey]["data"])
		for _, m := range w.machines {
			fmt.Fprint(&b, c.store.objects[nodeKey(m)] != nil, field(c.store.objects[nodeKey(m)], "spec"))
		}
	}
	return b.String()
}
