// Package doctor collects the evidence for "slipway doctor" from a cluster's machines and its API, even if they are
// broken. Package diagnose finds the problems in that evidence.
package doctor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/status"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
)

// timeout limits the wait for a machine or for the API.
const timeout = 30 * time.Second

// Examination is the evidence collected from a cluster, with the connections that [Examination.BuildSupportBundle] needs. It does
// not own those connections: they must stay open while it is used.
type Examination struct {
	diagnose.Evidence
	api   *kube.Client         // nil if none answers
	hosts map[string]host.Host // of the machines that answer, by node
	mu    sync.Mutex           // guards what is collected in parallel
}

// ExamineCluster collects evidence from the machines of f and from the cluster's API, and runs the checks of "slipway
// status". explained is the object that the user asked about; the zero value means the whole cluster. What cannot be
// reached is recorded in the evidence. The only error is that of ctx.
func ExamineCluster(ctx context.Context, f *fleet.Fleet, explained diagnose.Object) (*Examination, error) {
	x := &Examination{Evidence: diagnose.Evidence{Name: f.Cluster.Name, Repair: f.CommandLine("apply")}, hosts: map[string]host.Host{}}
	x.Remedies = f.CertificateRemedies()
	compare := x.compareObjects
	if f.LocalNode != "" {
		compare = func(context.Context, *fleet.Fleet) error { return nil } // there is no file to compare with
		x.Repair = "slipway join or slipway init on the machine, as it was made"
		x.skip("other machines", errors.New("run slipway doctor there"))
	}
	if err := f.LoadCerts(); err != nil {
		x.skip("DNS, Services, paths between pods and backups", err)
	}
	reading := status.Begin(ctx, f)
	var all sync.WaitGroup
	all.Go(func() {
		defer exit.OnPanic()
		x.examineMachines(ctx, f)
	})
	if f.Certs == nil {
		x.readAPI(ctx, func(ctx context.Context) (*kube.Client, error) { return borrowAdmin(ctx, f) }, nil)
	} else {
		all.Go(func() {
			defer exit.OnPanic()
			x.readAPI(ctx, f.AnyAPI, reading)
		})
		all.Go(func() {
			defer exit.OnPanic()
			x.skip("Slipway's own objects", compare(ctx, f))
		})
		x.Status = reading.Status(ctx)
	}
	all.Wait()
	if skew, ok := fleet.MedianSkew(f.ControlPlanes()); ok { // the API server that answered may have the only wrong clock
		x.Skew = skew
	}
	return x.followUp(ctx, explained)
}

// ExamineAPI collects evidence from any cluster through its API alone, with the credentials of a kubeconfig file. It
// returns an error if the file is unusable or ctx ends. See [ExamineCluster] for explained.
func ExamineAPI(ctx context.Context, file string, explained diagnose.Object) (*Examination, error) {
	client, err := kube.ConnectWithKubeconfig(file)
	if err != nil {
		return nil, fleet.FlagErrorf("kubeconfig", "%w", err)
	}
	x := &Examination{Evidence: diagnose.Evidence{Name: "the cluster"}}
	x.skip("machines, DNS and paths between pods", errors.New("a kubeconfig gives no access to machines"))
	x.readAPI(ctx, func(ctx context.Context) (*kube.Client, error) { return client, client.CheckReady(ctx) }, nil)
	return x.followUp(ctx, explained)
}

// skip records that what could not be examined. It does nothing if why is nil.
func (x *Examination) skip(what string, why error) {
	if why != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.Unchecked = append(x.Unchecked, what+": "+why.Error())
	}
}

func (x *Examination) examineMachines(ctx context.Context, f *fleet.Fleet) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	machines := slices.DeleteFunc(slices.Clone(f.Machines), (*fleet.Machine).IsRemote)
	x.Machines = make([]diagnose.Machine, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		seen := &x.Machines[i]
		*seen = diagnose.Machine{
			Name: m.Node.Name, Role: m.Node.Role, Skew: m.Skew, SlowDiskAllowed: f.Cluster.Etcd.AllowSlowDisk,
			ResolverUnused: !f.Cluster.UsesResolvers(),
		}
		seen.MTU = m.Facts.MTU[m.Facts.Addresses[m.Node.Address.String()]]
		if m.Host == nil || fleet.IsUnreachable(m.ConnectErr) {
			seen.Unreached = m.ConnectErr.Error()
			continue
		}
		x.hosts[seen.Name] = m.Host
		x.skip(seen.Name, m.ConnectErr)
		all.Go(func() {
			defer exit.OnPanic()
			var err error
			if seen.Vitals, err = m.Agent.Vitals(ctx, f.Cluster.VolumesDir(m.Node)); err != nil {
				seen.Unreached = err.Error()
			}
		})
	}
	all.Wait()
}

// compareObjects finds what others have changed of Slipway's objects, by a dry run.
func (x *Examination) compareObjects(ctx context.Context, f *fleet.Fleet) error {
	ctx, cancel := context.WithTimeout(ctx, timeout/3)
	defer cancel()
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil // readAPI reports it
	}
	if err := f.OpenBundle(); err != nil {
		return err
	}
	in, err := desired.Read(ctx, f, nil)
	if err != nil {
		return err
	}
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	if x.Drift, err = diffObjects(ctx, client, objects); err != nil {
		return err
	}
	x.Specs = map[string]any{}
	for _, o := range objects {
		if o.GetKind() == "Service" || kube.IsWorkload(o) {
			x.Specs[kube.ID(o)] = o.Object["spec"]
		}
	}
	return nil
}

// diffObjects is like [kube.Client.Diff], but it returns an object that no apply can restore as a change with a refusal.
func diffObjects(ctx context.Context, client *kube.Client, objects []*unstructured.Unstructured) (all []kube.Change, _ error) {
	if changes, err := client.Diff(ctx, objects); !apierrors.IsInvalid(err) {
		return changes, err
	}
	for i, o := range objects {
		changes, err := client.Diff(ctx, objects[i:i+1])
		if apierrors.IsInvalid(err) {
			changes = []kube.Change{{ID: kube.ID(o), Refusal: err.Error()}}
		} else if err != nil {
			return all, err
		}
		all = append(all, changes...)
	}
	return all, nil
}
