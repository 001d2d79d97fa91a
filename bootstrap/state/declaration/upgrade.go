package declaration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// Upgrade is the record of an unfinished slipway upgrade. The declaration's ConfigMap holds it until the upgrade is
// finished, so that every machine knows the target version.
type Upgrade struct {
	From     string    `json:"from"`
	To       string    `json:"to"`
	Etcd     string    `json:"etcd,omitempty"` // the version in the bundle of To
	By       string    `json:"by"`             // the control plane that started it
	Begun    time.Time `json:"begun"`
	Snapshot string    `json:"snapshot,omitempty"` // path of the etcd snapshot from before the upgrade, on By
}

const (
	// UpgradeKey is the key of the unfinished [Upgrade] in the declaration's ConfigMap.
	UpgradeKey = "upgrade.json"
	// FileAnnotation on the declaration's ConfigMap marks a cluster that slipway apply manages from a cluster file.
	// Its value is the date on which that began.
	FileAnnotation = "slipway.dev/applied-from-a-file"
)

// String describes the unfinished upgrade for error messages.
func (u *Upgrade) String() string {
	return fmt.Sprintf("a change from %s to %s is unfinished, begun on %s", u.From, u.To, u.By)
}

// ReadUpgrade decodes the unfinished upgrade in cm. It returns nil if there is none.
func ReadUpgrade(cm *corev1.ConfigMap) (*Upgrade, error) {
	text, found := cm.Data[UpgradeKey]
	if !found {
		return nil, nil
	}
	c := new(Upgrade)
	if err := json.Unmarshal([]byte(text), c); err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %s: %w", layout.DeclarationConfigMap, UpgradeKey, err)
	}
	return c, nil
}

// GuardNotManagedByFile returns an error with the given remedy if the cluster's settings were last applied over SSH,
// from a cluster file. The declaration on a machine is then outdated. A command that has the operator's file passes.
//
// It asks the record on the connected control planes, which an apply writes before it changes anything. Workers, and
// control planes that missed the apply, learn of it from [FileAnnotation]. client is nil if no API server is ready.
func GuardNotManagedByFile(ctx context.Context, via *reach.Reach, client *kube.Client, remedy string) error {
	if via.LocalNode == "" {
		return nil
	}
	const managed = "`slipway apply` looks after this cluster from a file"
	switch entry, err := record.AppliedOverSSH(ctx, via); {
	case err != nil:
		return err
	case entry != nil:
		return exit.New(exit.Input, managed+": "+entry.String(), remedy)
	case client == nil:
		return nil
	}
	cm, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, layout.DeclarationConfigMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || errors.Is(err, kube.ErrNoAPI) { // the command may be the repair of the API
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the cluster's declaration: %w", err)
	}
	if since, applied := cm.Annotations[FileAnnotation]; applied {
		return exit.New(exit.Input, managed+", since "+sanitize.Line(since), remedy)
	}
	return nil
}

// GuardUpgrade returns an error if the API records an unfinished upgrade by hand.
func GuardUpgrade(ctx context.Context, client *kube.Client) error {
	cm, err := GetConfigMap(ctx, client.Typed)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	c, err := ReadUpgrade(cm)
	if c == nil || err != nil {
		return err
	}
	return exit.New(exit.Input, c.String()+": no one version describes the cluster",
		"finish it first: `slipway status`, on a control plane, names the next command")
}

// GuardLocalRollback returns an error if slipway init or join made this machine, because slipway rollback cannot revert
// an upgrade by hand. It returns nil on any other machine.
func GuardLocalRollback() error {
	_, local, err := LoadLocalNode(reach.Local{})
	if err != nil {
		return nil //nolint:nilerr // on other machines, a cluster file says which cluster is meant
	}
	remedy := "it goes forward: `slipway upgrade plan`, on a control plane, shows what is left; a machine that does not come through is put back by itself"
	if dir, err := statedir.OpenReadOnly(StateDir); err == nil && local.Role == config.ControlPlane {
		if j := dir.State().VersionChange(); j.Snapshot != "" {
			remedy += fmt.Sprintf("; what etcd held before %s is in %s", j.To, j.Snapshot)
		}
	}
	return exit.New(exit.Input, "a change of version that is made by hand is not taken back", remedy)
}
