package declaration

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// Upgrade is an unfinished upgrade by hand, machine by machine. The API keeps it beside the declaration from before the first machine is
// upgraded until the last one is, so that every machine knows the new version.
type Upgrade struct {
	From     string    `json:"from"`
	To       string    `json:"to"`
	By       string    `json:"by"` // the control plane that started it
	Begun    time.Time `json:"begun"`
	Snapshot string    `json:"snapshot,omitempty"` // path of the etcd snapshot from before the upgrade, on By
}

const (
	UpgradeKey = "upgrade.json" // where the ConfigMap keeps the Upgrade
	// FileAnnotation marks a cluster that slipway apply looks after, from a cluster file elsewhere. Its value is the date since when.
	FileAnnotation = "slipway.dev/applied-from-a-file"
)

func (c *Upgrade) String() string {
	return fmt.Sprintf("a change from %s to %s is unfinished, begun on %s", c.From, c.To, c.By)
}

// ReadUpgrade reads the unfinished upgrade from the ConfigMap; nil if there is none.
func ReadUpgrade(kept *corev1.ConfigMap) (*Upgrade, error) {
	text, there := kept.Data[UpgradeKey]
	if !there {
		return nil, nil
	}
	c := new(Upgrade)
	if err := json.Unmarshal([]byte(text), c); err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %s: %w", layout.DeclarationConfigMap, UpgradeKey, err)
	}
	return c, nil
}

// GuardFromFile refuses an upgrade by hand of a cluster that slipway apply looks after.
func GuardFromFile(kept *corev1.ConfigMap) error {
	if since, applied := kept.Annotations[FileAnnotation]; applied {
		return exit.New(exit.Input, "slipway apply looks after this cluster from a file, since "+since,
			`write kubernetes = "…" into that file and apply it: slipway plan -f FILE shows what it does`)
	}
	return nil
}

// GuardUpgrade refuses to change a cluster during an upgrade by hand.
func GuardUpgrade(ctx context.Context, client *kube.Client) error {
	kept, err := ConfigMap(ctx, client.Typed)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	c, err := ReadUpgrade(kept)
	if c == nil || err != nil {
		return err
	}
	return exit.New(exit.Input, c.String()+": no one version describes the cluster",
		"finish it first: slipway upgrade plan, on a control plane, shows what is left of it")
}

// GuardJoin refuses to join during an upgrade: the new machine would be newer than some control planes.
func GuardJoin(ctx context.Context, client kubernetes.Interface, c *config.Cluster, self string) error {
	var behind []string
	for _, n := range c.ControlPlanes() {
		live, err := client.CoreV1().Nodes().Get(ctx, n.Name, metav1.GetOptions{})
		if n.Name == self || apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("ask for the version of %s: %w", n.Name, err)
		}
		if kubeversion.Older(live.Status.NodeInfo.KubeletVersion, c.Kubernetes) {
			behind = append(behind, n.Name)
		}
	}
	if len(behind) == 0 {
		return nil
	}
	slices.Sort(behind)
	return fleet.Unfit(self, fmt.Sprintf("the cluster is on its way to Kubernetes %s, and of its control planes %s are not there yet", c.Kubernetes, fleet.List(behind)),
		"slipway upgrade node on those first; then join, with the bundle of "+c.Kubernetes)
}
