package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// guardNotManagedByFile refuses a cluster that slipway apply manages. client is nil if no API server is ready.
func (u *Upgrade) guardNotManagedByFile(ctx context.Context, client *kube.Client) error {
	const remedy = "to upgrade, write `kubernetes = \"…\"` into that file, and see `slipway plan -f FILE`. " +
		"To extend the CAs: `slipway certs extend -f FILE`"
	return declaration.GuardNotManagedByFile(ctx, u.via, client, remedy)
}

// readDeclaration reads the cluster's declaration and an unfinished upgrade from the API, if the cluster is open for
// joining. The reach's keys follow an extension of the CAs. This machine must be connected.
func (u *Upgrade) readDeclaration(ctx context.Context, client *kube.Client) error {
	if err := u.guardNotManagedByFile(ctx, client); err != nil {
		return err
	}
	cm, err := declaration.GetConfigMap(ctx, client.Typed)
	if apierrors.IsNotFound(err) { // the cluster is not open for joining
		u.alone = true
		return nil
	}
	if err != nil {
		return err
	}
	c, err := declaration.FromConfigMap(cm, u.via.Cluster.Bundle)
	if err != nil {
		return err
	}
	if u.declared, err = declaration.ReadUpgrade(cm); err != nil {
		return err
	}
	if err := declaration.FollowExtension(cm, u.via.Certs); err != nil {
		return err
	}
	c.StateDir, c.File = u.via.Cluster.StateDir, u.via.Cluster.File
	u.via.Cluster, u.openForJoining = c, true
	return nil
}

// declare writes the new version and the unfinished upgrade into the declaration. It is idempotent, and does nothing
// if the cluster is not open for joining.
func (u *Upgrade) declare(ctx context.Context, client *kube.Client) error {
	if !u.openForJoining {
		return nil
	}
	j := u.change
	return declaration.Edit(ctx, client.Typed, func(c *config.Cluster, cm *corev1.ConfigMap) error {
		switch other, err := declaration.ReadUpgrade(cm); {
		case err != nil:
			return err
		case other != nil && other.To == j.To && other.By == u.via.LocalNode:
			return nil
		case other != nil:
			return exit.New(exit.Input, other.String()+", since this run began",
				"`slipway upgrade plan` shows what is left of it")
		case c.Kubernetes != j.From:
			return exit.New(exit.Input, fmt.Sprintf("the cluster is of %s by now, not %s", c.Kubernetes, j.From),
				"`slipway upgrade plan` shows what is possible")
		}
		text, err := json.Marshal(declaration.Upgrade{From: j.From, To: j.To, By: u.via.LocalNode, Begun: j.Begun,
			Snapshot: j.Snapshot, Etcd: u.via.EtcdVersion()})
		if err != nil {
			return err
		}
		c.Kubernetes = j.To
		cm.Data[declaration.UpgradeKey] = string(text)
		return nil
	})
}

// endUpgrade removes the unfinished upgrade from the declaration and sets its version: the new one after success, the
// old one after a rollback.
func (u *Upgrade) endUpgrade(ctx context.Context, client *kube.Client, version string) error {
	if !u.openForJoining {
		return nil
	}
	return declaration.Edit(ctx, client.Typed, func(c *config.Cluster, cm *corev1.ConfigMap) error {
		if c.Kubernetes = version; version == u.change.To {
			restrict(c)
		}
		delete(cm.Data, declaration.UpgradeKey)
		return nil
	})
}

// declareLate declares the upgrade after this machine was changed, because no API server was ready before.
func (u *Upgrade) declareLate(ctx context.Context) error {
	if err := u.readDeclaration(ctx, u.via.API()); err != nil {
		return err
	}
	u.useTargetVersion()
	return u.declareStage(ctx)
}

// declareStage runs declare as a stage, with the first API server that answers.
func (u *Upgrade) declareStage(ctx context.Context) error {
	return u.via.RunStage("declare", func(event.Sink) error {
		return u.declare(ctx, u.via.API())
	})
}

// cancelIfReverted is for [operation.Plan.End]. It cancels the upgrade if this machine was reverted.
func (u *Upgrade) cancelIfReverted(ctx context.Context, err error) error {
	if failed, ok := errors.AsType[*disruption.NodeError](err); ok && failed.Reverted() {
		return errors.Join(err, u.cancelUpgrade(ctx))
	}
	return err
}

// cancelUpgrade cancels the upgrade in the declaration and in the local state, if all API servers still run the old
// version. Otherwise it does nothing.
func (u *Upgrade) cancelUpgrade(ctx context.Context) error {
	at, failed := serverVersions(ctx, u.via)
	for _, v := range at {
		if v != u.change.From {
			return nil
		}
	}
	if len(failed) > 0 {
		return nil // an API server that does not answer may have the new version
	}
	if err := u.endUpgrade(ctx, u.via.API(), u.change.From); err != nil {
		return err
	}
	return u.via.Dir.Update(func(s *statedir.State) { s.SetVersionChange(statedir.VersionChange{}) })
}
