package fleet

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Input is what components are computed from.
func (f *Fleet) Input() *components.Input {
	in := &components.Input{Cluster: withStaying(f), Certs: f.Certs, Facts: map[string]node.Facts{}, Payload: Payload(f.Bundle.Manifest()), Members: f.Entries, Unsealed: unsealed(f)}
	in.Payload.CRDs = f.Bundle.CRDs()
	in.Copy, in.Away = IsCopy(f), f.skipped.names()
	for _, m := range f.Machines {
		in.Facts[m.Node.Name] = m.Facts
		if m.Unreached != nil {
			in.Away = append(in.Away, m.Node.Name)
		}
	}
	return in
}

// IsCopy reports whether the cluster was restored, and its original may still run. It needs the facts of the control planes.
func IsCopy(f *Fleet) bool {
	return !f.Replaces && (f.Copy || slices.ContainsFunc(f.Machines, func(m *Machine) bool { return m.Facts.Copy }))
}

// OfOriginal reports whether a machine that has left the cluster with that ID belongs to the original of this copy.
// A copy never changes such a machine. It needs the facts of the control planes.
func OfOriginal(f *Fleet, left string) bool {
	id := f.Certs.ClusterID()
	if left == "" || node.OriginalID(left) != node.OriginalID(id) {
		return false
	}
	if node.IsCopyID(id) {
		return left != id // the original may be a copy itself
	}
	return IsCopy(f) // a restore has not reached all former machines, or an earlier release has made this copy
}

// withStaying is the cluster with the control planes that left the file and still run.
func withStaying(f *Fleet) *config.Cluster {
	if len(f.Staying) == 0 {
		return f.Cluster
	}
	c := *f.Cluster
	c.Nodes = slices.Concat(c.Nodes, f.Staying)
	return &c
}

// StateOf is the State of n, with what only this run's machine knows.
func (f *Fleet) StateOf(in *components.Input, n config.Node) (_ node.State, err error) {
	if in.Program, err = f.Binary.Installed(); err != nil {
		return node.State{}, err
	}
	if in.ObjectStore, err = f.ObjectStore(); err != nil {
		return node.State{}, err
	}
	if in.Logins.Registries, err = registryPasswords(f.Cluster); err != nil {
		return node.State{}, err
	}
	if n.Role == config.ControlPlane {
		if in.Logins.BMCs, err = bmcs(f); err != nil {
			return node.State{}, err
		}
	}
	return in.State(n)
}

// Objects are those that the cluster's API must hold, with the passwords that only this run's machine knows.
func Objects(f *Fleet) ([]*unstructured.Unstructured, error) {
	in := f.Input()
	for _, p := range config.Peers(f.Cluster.AddressPools) {
		if p.PasswordFile == "" {
			continue
		}
		password, err := config.ReadPassword(p.PasswordFile)
		if err != nil {
			return nil, fmt.Errorf("password of router %s: %s: %w", p.Router, p.PasswordFile, err)
		}
		if in.Logins.Routers == nil {
			in.Logins.Routers = map[netip.Addr]string{}
		}
		in.Logins.Routers[p.Router] = password
	}
	return in.Objects()
}

// Payload is the bundle's programs and images under the names that components know.
func Payload(m bundle.Manifest) components.Payload {
	p := components.Payload{Binaries: map[string]node.Binary{}, Images: map[string]node.Image{}}
	p.NoEnforcer, p.NoCloud = m.Versions[bundle.PolicyPlugin] == "", m.Versions[bundle.CloudController] == ""
	for _, b := range m.Binaries {
		p.Binaries[b.Name] = *b.Resource("").Binary
	}
	for _, i := range m.Images {
		p.Images[i.Name] = *i.Resource().Image
		if i.Added {
			p.Added = append(p.Added, i.Name)
		}
	}
	return p
}

// ObjectStore is what the operator's files say of where archives go. On a machine of the cluster it is what an apply has put there, if any has.
func (f *Fleet) ObjectStore() (o components.ObjectStore, err error) {
	b := f.Cluster.Backup
	if b == nil || b.S3 == nil {
		return o, nil
	}
	if b.S3.Credentials == "" {
		return storeHere()
	}
	if o.Credentials, err = os.ReadFile(b.S3.Credentials); err != nil {
		return o, fmt.Errorf("read the object store's credentials: %w", err)
	}
	if b.S3.CA != "" {
		if o.CA, err = os.ReadFile(b.S3.CA); err != nil {
			return o, fmt.Errorf("read the object store's authority: %w", err)
		}
	}
	return o, nil
}

func storeHere() (o components.ObjectStore, err error) {
	if o.Credentials, err = os.ReadFile(schedule.CredentialsPath); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return o, err
	}
	s, err := schedule.ReadSettings(schedule.SettingsPath)
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	if err == nil && s.Bucket != nil {
		o.CA = s.Bucket.CA
	}
	return o, err
}

// registryPasswords are those of the registries' users that the operator's files hold. On a machine of the cluster they are what an apply has put there,
// if any has.
func registryPasswords(c *config.Cluster) (map[string]string, error) {
	passwords := map[string]string{}
	for _, r := range c.Registries {
		switch {
		case r.PasswordFile != "":
			password, err := config.ReadPassword(r.PasswordFile)
			if err != nil {
				return nil, fmt.Errorf("password of registry %s: %s: %w", r.Host, r.PasswordFile, err)
			}
			passwords[r.Host] = password
		case r.User != "":
			hosts, err := os.ReadFile(components.HostsFile(r.Host))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			passwords[r.Host] = components.PasswordIn(hosts)
		}
	}
	return passwords, nil
}

// unsealed reports whether some control planes are not Slipway's yet, beside others: those could not read sealed Secrets.
func unsealed(f *Fleet) bool {
	cps := f.ControlPlanes()
	return len(cps) > 1 && slices.ContainsFunc(cps, func(m *Machine) bool { return m.Taken })
}
