package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/client/kube"
)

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
func serverVersions(ctx context.Context, f *fleet.Fleet) (at map[string]string, failed map[string]error) {
	at, failed = map[string]string{}, map[string]error{}
	for _, m := range f.ControlPlanes() {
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
func listOutdated(ctx context.Context, f *fleet.Fleet, client *kube.Client, version string) (progress Progress, err error) {
	progress.Version = version
	at, _ := serverVersions(ctx, f)
	kubelets, err := client.KubeletVersions(ctx)
	if err != nil {
		return progress, err
	}
	for _, m := range f.ControlPlanes() {
		_, found := kubelets[m.Node.Name]
		if at[m.Node.Name] != progress.Version || found && kubelets[m.Node.Name] != progress.Version {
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

// guardSameVersion refuses a new upgrade while a machine does not run the cluster's current version.
func (u *Upgrade) guardSameVersion(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
	progress, err := listOutdated(ctx, u.fleet, client, u.change.From)
	if err != nil {
		return err
	}
	for _, name := range append(progress.ControlPlanes, progress.Workers...) {
		refuse(name, fmt.Sprintf("it does not run Kubernetes %s, which the cluster is of", u.change.From),
			"slipway upgrade node on it, with the bundle of that version; or take it out: slipway reset")
	}
	return nil
}
