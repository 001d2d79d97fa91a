package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/client/kube"
)

// Progress says how far an upgrade by hand has come.
type Progress struct {
	Version       string   `json:"version"`
	Changed       bool     `json:"changed"`  // this machine, by this command
	Finished      bool     `json:"finished"` // all machines and objects have the new version
	ControlPlanes []string `json:"controlPlanes,omitempty"`
	Workers       []string `json:"workers,omitempty"` // like ControlPlanes, machines without the new version, as far as this one can tell
	Cordoned      bool     `json:"cordoned,omitempty"`
}

// serverVersions asks all API servers for their versions, by node. silent has the error of each that does not answer.
func serverVersions(ctx context.Context, f *fleet.Fleet) (at map[string]string, silent map[string]error) {
	at, silent = map[string]string{}, map[string]error{}
	for _, m := range f.ControlPlanes() {
		client, err := m.API()
		if err == nil {
			at[m.Node.Name], err = client.Version(ctx)
		}
		if err != nil {
			silent[m.Node.Name] = err
		}
	}
	return at, silent
}

// outdated lists the machines that do not run that version, by their API servers and kubelets.
func outdated(ctx context.Context, f *fleet.Fleet, client *kube.Client, version string) (u Progress, err error) {
	u.Version = version
	at, _ := serverVersions(ctx, f)
	kubelets, err := client.KubeletVersions(ctx)
	if err != nil {
		return u, err
	}
	for _, m := range f.ControlPlanes() {
		_, there := kubelets[m.Node.Name]
		if at[m.Node.Name] != u.Version || there && kubelets[m.Node.Name] != u.Version {
			u.ControlPlanes = append(u.ControlPlanes, m.Node.Name)
		}
		delete(kubelets, m.Node.Name)
	}
	for name, v := range kubelets {
		if v != u.Version {
			u.Workers = append(u.Workers, name)
		}
	}
	slices.Sort(u.ControlPlanes)
	slices.Sort(u.Workers)
	return u, nil
}

// guardSameVersion refuses a new upgrade while a machine lacks the version of the one before.
func (r *Upgrade) guardSameVersion(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
	u, err := outdated(ctx, r.fleet, client, r.change.From)
	if err != nil {
		return err
	}
	for _, name := range append(u.ControlPlanes, u.Workers...) {
		refuse(name, fmt.Sprintf("it does not run Kubernetes %s, which the cluster is of", r.change.From),
			"slipway upgrade node on it, with the bundle of that version; or take it out: slipway reset")
	}
	return nil
}
