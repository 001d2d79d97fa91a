package upgrade

import (
	"context"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// deleteSparedImages deletes the old version's images on every machine. A failure on another machine is only a
// warning: that machine keeps the images until its next change.
func (u *Upgrade) deleteSparedImages(ctx context.Context, client *kube.Client) error {
	names, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	self := u.fleet.Machines[0]
	return u.fleet.RunStage("settle", func(sink event.Sink) error {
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
		err := self.Agent.DeleteSparedImages(ctx, own)
		g.Wait()
		return err
	})
}

// deleteImagesOn deletes old images on another node by running slipway in a pod there.
func (u *Upgrade) deleteImagesOn(ctx context.Context, client *kube.Client, name string, sink event.Sink) error {
	ctx, cancel := u.fleet.WithTimeout(ctx)
	defer cancel()
	_, err := join.RunOnce(ctx, client, u.fleet.Binaries, kube.OneShot{
		Name: "slipway-settle-" + name, Node: name, Image: bundle.ImageRef("kube", u.change.To),
		Command: []string{"node", "delete-images-in-pod", "--root", kube.HostMount},
	}, "it gives up the images of the version before", sink)
	return err
}

// spareImages drops the deletions of images from m.Changes. Until the whole cluster is upgraded, pods need the old
// images to start again after a reboot.
func spareImages(m *fleet.Machine) {
	m.Changes = slices.DeleteFunc(m.Changes, func(c node.Change) bool {
		old := c.Action == node.Delete && c.ID.Kind() == node.KindImage
		if old {
			m.State.Spared = append(m.State.Spared, c.ID)
		}
		return old
	})
}
