package charts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// Prepare lists the releases as Slipway's, and creates their namespaces. It reports whether any chart is going to be
// applied. Call it before the other methods that change the cluster. It is idempotent.
func (c *Charts) Prepare(ctx context.Context) (applies bool, err error) {
	if !c.Pending() {
		return false, nil
	}
	client, err := c.connect(ctx)
	if err != nil {
		return false, err
	}
	if !c.compared { // no API server answered when the plan was made
		if err := c.readInventory(ctx, client); err != nil {
			return false, err
		}
	}
	if err := c.writeInventory(ctx, client); err != nil {
		return false, err
	}
	namespaces := client.Typed.CoreV1().Namespaces()
	for _, r := range c.declared {
		if !r.isPending() {
			continue
		}
		applies = true
		_, err := namespaces.Create(ctx, r.namespace(), metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return false, fmt.Errorf("create namespace %s: %w", r.Namespace, err)
		}
	}
	return applies, nil
}

// Apply installs, upgrades and rolls back the declared releases in the file's order, and waits for each. It stops at the
// first failure. It may be interrupted at any time.
func (c *Charts) Apply(ctx context.Context) error {
	if c.failed != nil {
		return c.failed
	}
	return c.applyEach(ctx, "charts", c.declared, nil)
}

// ApplyNetwork applies the releases that may be the pod network, before the nodes are Ready: those with pods on the
// host's network, and the releases before them. While there is no pod network, it leaves out those that need one. A
// failure is an error here only if no node has a network. Otherwise [Charts.Apply] returns it.
func (c *Charts) ApplyNetwork(ctx context.Context) error {
	early := c.declared
	for len(early) > 0 && early[len(early)-1].change != nil && !early[len(early)-1].hasPods(true) {
		early = early[:len(early)-1]
	}
	c.failed = c.applyEach(ctx, "pod-network", early, func(client *kube.Client, r *release) (bool, error) {
		if r.change == nil || r.hasPods(true) || !r.hasPods(false) {
			return false, nil
		}
		return client.NetworkMissing(ctx)
	})
	if c.failed == nil || ctx.Err() != nil {
		return c.failed
	}
	client, err := c.connect(ctx)
	if err != nil {
		return errors.Join(c.failed, err)
	}
	if none, err := client.NoNodeHasNetwork(ctx); err != nil || none {
		return errors.Join(c.failed, err)
	}
	fleet.Warn(c.fleet.Sink, c.failed.Error())
	return nil
}

// hasPods reports whether r is going to start pods on the host's network, or on the pod network.
func (r *release) hasPods(hostNetwork bool) bool {
	objects := slices.Concat(r.change.after.Objects, r.change.hooks())
	return r.isPending() && slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool {
		onHost, _, _ := unstructured.NestedBool(o.Object, "spec", "template", "spec", "hostNetwork")
		return (kube.IsWorkload(o) || o.GetKind() == "Job") && onHost == hostNetwork
	})
}

// Remove uninstalls the releases that left the file, the last one first.
func (c *Charts) Remove(ctx context.Context) error {
	if err := c.applyEach(ctx, "uninstall", c.leaving, nil); err != nil {
		return err
	}
	client, err := c.connect(ctx)
	if err != nil {
		return err
	}
	for _, r := range c.leaving { // revisions are left if somebody has uninstalled it by hand
		if err := r.store(client).Write(ctx, nil); err != nil {
			return fmt.Errorf("chart %s: %w", r.id(), err)
		}
	}
	c.leaving = nil
	return c.writeInventory(ctx, client)
}

// blocks reports whether the leaving release r has an object that next is to have. Helm refuses next until r is gone.
func (r *release) blocks(next *release) bool {
	if r.change == nil || next.change == nil || !next.isPending() {
		return false
	}
	return len(without(r.change.before.Objects, next.change.after.Objects)) < len(r.change.before.Objects)
}

// applyEach changes the pending ones of releases as one stage. skip may be nil.
func (c *Charts) applyEach(
	ctx context.Context, stage string, releases []*release, skip func(*kube.Client, *release) (bool, error),
) error {
	if !slices.ContainsFunc(releases, (*release).isPending) {
		return nil
	}
	return c.fleet.RunStage(stage, func(sink event.Sink) error {
		for _, r := range releases {
			client, err := c.connect(ctx)
			if err != nil {
				return err
			}
			if skip != nil {
				if skipped, err := skip(client, r); err != nil {
					return err
				} else if skipped {
					continue
				}
			}
			blocking := slices.DeleteFunc(slices.Clone(c.leaving), func(old *release) bool { return !old.blocks(r) })
			for _, r := range append(blocking, r) {
				if err := c.applyRelease(ctx, client, sink, r); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
