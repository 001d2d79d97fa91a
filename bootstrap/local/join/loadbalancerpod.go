package join

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// DeclarationVariable is the environment variable that passes the declaration to the pod that updates a node's load
// balancer. It holds no secret.
const DeclarationVariable = "SLIPWAY_DECLARATION"

// BalancerFacts holds the facts that [BalancerState] needs from the machine whose load balancer is updated.
type BalancerFacts struct {
	Cluster   string            // cluster ID
	CA        []byte            // the cluster's CA certificate
	Manifest  []byte            // HAProxy's static pod manifest
	Images    map[string]string // digests by reference
	Addresses map[string]string // interfaces by address
}

// BalancerPaths returns the paths of the files to read into [BalancerFacts.CA] and [BalancerFacts.Manifest].
func BalancerPaths() (ca, manifest string) {
	for _, a := range pki.Authorities() {
		if a.Name == pki.KubernetesCA {
			ca = a.Path + ".crt"
		}
	}
	return ca, fleet.BalancerManifest
}

// BalancerState computes the desired state of only the load balancer on the named node, from the text of a declaration. It
// keeps the image that runs now, and changes nothing. marks has, by static pod, the value of
// [components.InputsAnnotation] that the pod shows once it runs with the new settings.
func BalancerState(declared []byte, name string, seen BalancerFacts) (s node.State, marks map[string]string, err error) {
	c, err := declaration.ReadStored(DeclarationVariable, declared, "")
	if err != nil {
		return s, nil, err
	}
	certs, err := pki.FromCACertificate(seen.CA)
	if err != nil {
		return s, nil, err
	}
	if err := certs.SetClusterID(seen.Cluster); err != nil {
		return s, nil, err
	}
	now, err := fleet.ParseStaticPodContainer(map[string][]byte{fleet.BalancerManifest: seen.Manifest}, fleet.BalancerManifest)
	if err != nil {
		return s, nil, err
	}
	digest, ok := seen.Images[now.Image]
	if !ok {
		return s, nil, fmt.Errorf("containerd does not hold the image %s of %s", now.Image, fleet.BalancerManifest)
	}
	in := components.Input{
		Cluster: c, Certs: certs, Facts: map[string]node.Facts{name: {Addresses: seen.Addresses}},
		Payload: components.Payload{Images: map[string]node.Image{"loadbalancer": {Ref: now.Image,
			Manifest: node.Blob{Digest: digest}}}},
	}
	n := config.Node{Name: name, Role: config.Worker} // one that joined is not in the declaration
	for _, declared := range c.Nodes {
		if declared.Name == name {
			n = declared
		}
	}
	if s, err = in.BalancerState(n); err != nil {
		return s, nil, err
	}
	if marks, err = fleet.StaticPodDigests(s); err != nil {
		return s, nil, err
	}
	return s, marks, nil
}

// SaveDeclaration replaces this machine's local cluster file by the given declaration. It keeps the entry of the named node,
// this machine, if the declaration lacks it, as for a worker that joined. It does nothing on a machine that slipway
// apply made.
func SaveDeclaration(l fleet.Local, declared []byte, name string) error {
	before, err := declaration.LoadLocalCluster(l)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // slipway apply made it
	}
	if err != nil {
		return err
	}
	c, err := declaration.ReadStored(DeclarationVariable, declared, "")
	if err != nil {
		return err
	}
	called := func(n config.Node) bool { return n.Name == name }
	if at := slices.IndexFunc(before.Nodes, called); at >= 0 && !slices.ContainsFunc(c.Nodes, called) {
		c.Nodes = append(c.Nodes, before.Nodes[at])
	}
	_, err = declaration.Save(l.Path(declaration.File), c, "")
	return err
}
