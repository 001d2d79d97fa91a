package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/export"
	"github.com/slipway/slipway/bootstrap/local"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// Finish returns the operation of slipway upgrade finish, on a control plane. It updates kube-proxy and the other cluster objects,
// deletes old images on all machines, and marks the upgrade as finished. It fails while a machine lacks the new
// version, and changes nothing if no upgrade is unfinished.
func Finish() operation.Operation[*Plan] { return operation.Returning(operation.Upgrade, planFinish) }

func planFinish(ctx context.Context, via *reach.Reach, p *Plan) (err error) {
	u, progress := New(via), &p.Value
	if err := u.findChange(ctx, ""); err != nil {
		return err
	}
	if u.down != nil {
		return errors.New("no API server is ready: `slipway upgrade apply` or node, run again on this machine, goes on with it first")
	}
	p.Close = operation.OnSuccess(u.requireWrite)
	if u.change == nil {
		*progress = Progress{Version: via.Cluster.Kubernetes, Finished: true}
		return nil
	}
	if err := via.OpenBundle(); err != nil {
		return err
	}
	client := via.API()
	if *progress, err = listOutdated(ctx, via, client, u.change.To); err != nil {
		return err
	}
	if left := append(slices.Clone(progress.ControlPlanes), progress.Workers...); len(left) > 0 {
		if _, failed := serverVersions(ctx, via); failed[left[0]] != nil { // it may have the new version
			return exit.New(exit.Input, fmt.Sprintf("%s: %v", left[0], failed[left[0]]), remedy.AskDoctor)
		}
		return exit.New(exit.Input,
			fmt.Sprintf("%s: not at Kubernetes %s yet", sanitize.JoinWithAnd(left), progress.Version),
			"`slipway upgrade node` on "+left[0]+" comes next. "+remedy.GiveUpByHand(left[0], len(progress.ControlPlanes) > 0))
	}
	progress.Finished, progress.Changed = true, true
	p.Peers = u.peers
	p.Steps = step.New("addons", "the cluster's own pods get the new version, and old images are deleted",
		func(ctx context.Context) error { return u.finish(ctx, client) }, via.LocalNode)
	return nil
}

// finish does the work of Finish after its checks.
func (u *Upgrade) finish(ctx context.Context, client *kube.Client) error {
	in, err := desired.Read(ctx, u.via, nil)
	if err != nil {
		return err
	}
	objects, err := u.allObjects(ctx, in, client)
	if err != nil {
		return err
	}
	objects = slices.DeleteFunc(objects, install.IsLate)
	err = u.via.RunStage("objects", func(sink event.Sink) error {
		ctx, cancel := u.via.WithTimeout(ctx)
		defer cancel()
		return wait.Wait(ctx, sink,
			wait.Condition{Name: "the API holds the cluster's objects", Test: func(ctx context.Context) error {
				return install.ApplyObjects(ctx, client, in, objects)
			}})
	})
	if err != nil {
		return err
	}
	if err := install.WaitSystem(ctx, u.via, in); err != nil {
		return err
	}
	if err := u.deleteSparedImages(ctx, client); err != nil {
		return err
	}
	if err := record.Amend(ctx, u.via, client, "upgrade", record.Amendment{Kubernetes: u.change.To}); err != nil {
		return err
	}
	return u.endUpgrade(ctx, client, u.change.To)
}

// allObjects returns the desired objects for all current nodes. If the cluster is open for joining, these include the
// objects that joining needs.
func (u *Upgrade) allObjects(
	ctx context.Context, in *components.Input, client *kube.Client,
) ([]*unstructured.Unstructured, error) {
	live, err := client.ExportNodes(ctx)
	if err != nil {
		return nil, err
	}
	c := *u.via.Cluster
	c.Nodes = slices.Clone(c.Nodes)
	for _, l := range live {
		if slices.ContainsFunc(c.Nodes, func(n config.Node) bool { return n.Name == l.Name }) {
			continue
		}
		n, err := export.NodeFromAPI(u.via, l)
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	// The other machines' resolvers are unknown here, so DNS keeps forwarding, or not, as it does now.
	var resolvers []string
	cm, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "coredns", metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("read the DNS's settings: %w", err)
	}
	if err == nil && strings.Contains(cm.Data["Corefile"], "forward . /etc/resolv.conf") {
		resolvers = []string{"as it was"}
	}
	in = new(*in)
	in.Cluster, in.Facts = &c, map[string]node.Facts{}
	for _, n := range c.Nodes {
		in.Facts[n.Name] = node.Facts{Resolvers: resolvers}
	}
	objects, err := in.Objects()
	if err != nil || !u.openForJoining {
		return objects, err
	}
	joining, err := declaration.JoinObjects(in, true)
	return append(objects, joining...), err
}

// deleteSparedImages deletes the old version's images on every machine. A failure on another machine is only a
// warning: that machine keeps the images until its next change.
func (u *Upgrade) deleteSparedImages(ctx context.Context, client *kube.Client) error {
	names, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	self := u.via.Machines[0]
	return u.via.RunStage("settle", func(sink event.Sink) error {
		own := event.On(sink, self.Node.Name, "settle")
		var g sync.WaitGroup
		for name := range names {
			if name == self.Node.Name {
				continue
			}
			g.Go(func() {
				defer exit.OnPanic()
				if err := u.deleteImagesOn(ctx, client, name, event.On(sink, name, "settle")); err != nil {
					sink.Emit(event.Event{Kind: event.Warning, Node: name,
						Message: "it keeps images of the version before until its next change, which does no harm: " + err.Error()})
				}
			})
		}
		err := agent.Run(ctx, self.Agent, call.DeleteSparedImages, call.None{}, own)
		g.Wait()
		return err
	})
}

// deleteImagesOn deletes old images on another node by running slipway in a pod there.
func (u *Upgrade) deleteImagesOn(ctx context.Context, client *kube.Client, name string, sink event.Sink) error {
	ctx, cancel := u.via.WithTimeout(ctx)
	defer cancel()
	_, err := local.RunOnce(ctx, client, u.via.Binaries, kube.OneShot{
		Name: "slipway-settle-" + name, Node: name, Image: bundle.ImageRef("kube", u.change.To),
		Command: []string{"node", "delete-images-in-pod", "--root", kube.HostMount},
	}, "it gives up the images of the version before", sink)
	return err
}

// Progress is the result of an upgrade command: what it changed, and which machines still need the new version.
type Progress struct {
	Version       string   `json:"version"`                 // the target version
	Changed       bool     `json:"changed"`                 // this command changed something
	Finished      bool     `json:"finished"`                // all machines and objects have the new version
	ControlPlanes []string `json:"controlPlanes,omitempty"` // control planes without the new version
	Workers       []string `json:"workers,omitempty"`       // workers without the new version
	Cordoned      bool     `json:"cordoned,omitempty"`      // this worker is still cordoned
}

// serverVersions returns the version of each API server that answers and the error of each other one, by node name.
func serverVersions(ctx context.Context, via *reach.Reach) (at map[string]string, failed map[string]error) {
	at, failed = map[string]string{}, map[string]error{}
	for _, m := range via.ControlPlanes() {
		client, err := m.API()
		if err == nil {
			at[m.Node.Name], err = client.Version(ctx)
		}
		if err != nil {
			failed[m.Node.Name] = err
		}
	}
	return at, failed
}

// listOutdated returns a [Progress] that lists the machines whose API server or kubelet does not run version.
func listOutdated(ctx context.Context, via *reach.Reach, client *kube.Client, version string) (progress Progress, err error) {
	progress.Version = version
	at, _ := serverVersions(ctx, via)
	nodes, err := client.Nodes(ctx)
	if err != nil {
		return progress, err
	}
	kubelets := kube.KubeletVersions(nodes)
	for _, m := range via.ControlPlanes() {
		_, found := kubelets[m.Node.Name]
		if at[m.Node.Name] != progress.Version || found && kubelets[m.Node.Name] != progress.Version || lacksEtcd(ctx, via, m, version) {
			progress.ControlPlanes = append(progress.ControlPlanes, m.Node.Name)
		}
		delete(kubelets, m.Node.Name)
	}
	for name, v := range kubelets {
		if v != progress.Version {
			progress.Workers = append(progress.Workers, name)
		}
	}
	slices.Sort(progress.ControlPlanes)
	slices.Sort(progress.Workers)
	return progress, nil
}

// lacksEtcd reports whether m's member is older than the etcd in the bundle of version, if that is open.
func lacksEtcd(ctx context.Context, via *reach.Reach, m *reach.Machine, version string) bool {
	if via.Bundle == nil || via.Bundle.Manifest().Kubernetes != version {
		return false
	}
	member, err := m.EtcdStatus(ctx)
	return err == nil && kubeversion.MinorsBetween(member.Version, via.EtcdVersion()) == 1
}

// guardSameVersion refuses a new upgrade while a machine does not run the cluster's current version.
func (u *Upgrade) guardSameVersion(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
	progress, err := listOutdated(ctx, u.via, client, u.change.From)
	if err != nil {
		return err
	}
	for _, name := range append(progress.ControlPlanes, progress.Workers...) {
		refuse(name, fmt.Sprintf("it does not run Kubernetes %s, which the cluster is of", u.change.From),
			"`slipway upgrade node` on it, with the bundle of that version; or take it out, with `slipway reset` on it")
	}
	return nil
}
