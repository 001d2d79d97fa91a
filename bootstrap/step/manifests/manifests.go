// Package manifests makes the cluster's API hold the objects that users declare in manifests beside the cluster file. They come after everything
// of the cluster's own, so that a mistake in them never keeps a cluster from being changed. PutAhead is the exception.
package manifests

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// Manifests are the user's objects during one apply.
type Manifests struct {
	fleet    *fleet.Fleet
	objects  []usermanifest.Object
	compared bool                  // with what the API holds; what follows is known then
	pending  bool                  // there is something to do
	changed  []usermanifest.Object // to be applied
	applied  map[string]bool       // those of changed that are applied and have not failed since, by manifest.Key
	left     []leaver              // no longer declared
	replaced []string              // IDs of the Jobs among changed that must be deleted first
	Disputes Disputes
	owned    ownership

	unlisted []schema.GroupKind // kinds of the inventory whose objects the API cannot list for now
	ran      map[string]bool    // digests of the Jobs that were applied, and are deleted once they have ended
}

// Read reads the objects that the cluster's file names. The error shows all that is wrong with them. Nothing is connected to.
func Read(c *config.Cluster) ([]usermanifest.Object, error) {
	objects, objections := c.ReadManifests()
	owns, err := (&components.Input{Cluster: c}).ManagedObjectFilter()
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		if owns(o.Unstructured) {
			objections = append(objections, config.Objection{
				At: config.ManifestAt(o.Place), Summary: "Object of the cluster's own",
				Detail: fmt.Sprintf("%s %s belongs to Slipway, which would change it back. Remove it here, or give yours another name.", o.GetKind(), o.GetName()),
			})
		}
	}
	return objects, c.Refuse(objections...)
}

// New reads the manifests of f's cluster for an apply.
func New(f *fleet.Fleet) (*Manifests, error) {
	objects, err := Read(f.Cluster)
	return newManifests(f, objects), err
}

func newManifests(f *fleet.Fleet, objects []usermanifest.Object) *Manifests {
	for _, o := range objects {
		mark(o.Unstructured)
	}
	return &Manifests{fleet: f, objects: objects, applied: map[string]bool{}, owned: ownership{uids: map[string]types.UID{}}}
}

// mark gives o the label of the set. Labels of other types, such as numbers, stay for the API to refuse.
func mark(o *unstructured.Unstructured) {
	metadata, _ := o.Object["metadata"].(map[string]any) // it has the name
	labels, _ := metadata["labels"].(map[string]any)
	if labels == nil {
		labels = map[string]any{}
		metadata["labels"] = labels
	}
	labels[partOf] = setID()
}

// Texts returns the objects as JSON, by ID.
func (m *Manifests) Texts() (map[string][]byte, error) {
	texts := map[string][]byte{}
	for _, o := range m.objects {
		text, err := json.Marshal(o.Object)
		if err != nil {
			return nil, err
		}
		texts[kube.ID(o.Unstructured)] = text
	}
	return texts, nil
}

// Digest is that of the cluster file, and of the manifests if there are any: a stored plan knows them by it.
func (m *Manifests) Digest() (string, error) {
	if len(m.objects) == 0 {
		return m.fleet.Cluster.Digest(), nil
	}
	h := sha256.New()
	fmt.Fprintln(h, m.fleet.Cluster.Digest())
	for _, o := range m.objects {
		text, err := json.Marshal(o.Object)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(h, "%s\n", text)
	}
	return "sha256:" + hex.EncodeToString(h.Sum(nil)), nil
}
