package upgrade

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// readDeclaration reads the cluster's declaration and an unfinished upgrade from the API, if the cluster is open for joining.
func (r *Upgrade) readDeclaration(ctx context.Context, client kubernetes.Interface) error {
	kept, err := declaration.ConfigMap(ctx, client)
	if apierrors.IsNotFound(err) { // the cluster is not open for joining
		return nil
	}
	if err != nil {
		return err
	}
	if err := declaration.GuardFromFile(kept); err != nil {
		return err
	}
	c, err := declaration.FromConfigMap(kept, r.fleet.Cluster.Bundle)
	if err != nil {
		return err
	}
	if r.declared, err = declaration.ReadUpgrade(kept); err != nil {
		return err
	}
	c.StateDir, c.File = r.fleet.Cluster.StateDir, r.fleet.Cluster.File
	r.fleet.Cluster, r.opened = c, true
	return nil
}

// declare writes the new version and the upgrade into the declaration, before the first machine is changed. Done again, it changes nothing.
func (r *Upgrade) declare(ctx context.Context, client *kube.Client) error {
	if !r.opened {
		return nil
	}
	j := r.change
	return declaration.Edit(ctx, client.Typed, func(c *config.Cluster, kept *corev1.ConfigMap) error {
		switch other, err := declaration.ReadUpgrade(kept); {
		case err != nil:
			return err
		case other != nil && other.To == j.To && other.By == r.fleet.LocalNode:
			return nil
		case other != nil:
			return exit.New(exit.Input, other.String()+", since this run began",
				"slipway upgrade plan shows what is left of it")
		case c.Kubernetes != j.From:
			return exit.New(exit.Input, fmt.Sprintf("the cluster is of %s by now, not %s", c.Kubernetes, j.From),
				"slipway upgrade plan shows what is possible")
		}
		text, err := json.Marshal(declaration.Upgrade{From: j.From, To: j.To, By: r.fleet.LocalNode, Begun: j.Begun, Snapshot: j.Snapshot})
		if err != nil {
			return err
		}
		c.Kubernetes = j.To
		kept.Data[declaration.UpgradeKey] = string(text)
		return nil
	})
}

// endUpgrade removes the upgrade from the declaration. version is the new one if it is finished, and the old one if it is withdrawn.
func (r *Upgrade) endUpgrade(ctx context.Context, client *kube.Client, version string) error {
	if !r.opened {
		return nil
	}
	return declaration.Edit(ctx, client.Typed, func(c *config.Cluster, kept *corev1.ConfigMap) error {
		c.Kubernetes = version
		delete(kept.Data, declaration.UpgradeKey)
		return nil
	})
}

// declareLate declares the upgrade after this machine was changed, because no API server was ready before.
func (r *Upgrade) declareLate(ctx context.Context) error {
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := r.readDeclaration(ctx, client.Typed); err != nil {
		return err
	}
	r.useTargetVersion()
	return r.declareHere(ctx)
}

// declareHere is declare as a stage, with the first API server that answers.
func (r *Upgrade) declareHere(ctx context.Context) error {
	return r.fleet.Stage("declare", func(event.Sink) error {
		client, err := r.fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		return r.declare(ctx, client)
	})
}

// withdraw removes the upgrade from the declaration if no API server has the new version: then nothing was changed.
func (r *Upgrade) withdraw(ctx context.Context) error {
	at, silent := serverVersions(ctx, r.fleet)
	for _, v := range at {
		if v != r.change.From {
			return nil
		}
	}
	if len(silent) > 0 {
		return nil // a silent one may have the new version
	}
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := r.endUpgrade(ctx, client, r.change.From); err != nil {
		return err
	}
	return r.fleet.Dir.Delete(journal.VersionChangeFile)
}
