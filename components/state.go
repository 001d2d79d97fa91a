package components

import (
	"fmt"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// State returns the desired state of the machine of n. Its resources are in the order of creation: kernel settings,
// container runtime, images, certificates, static pods and the kubelet. On a control plane, the images that static pods
// do not need follow the kubelet. It returns an error if the bundle lacks a part, or if the cluster file sets a
// protected flag.
func (in *Input) State(n config.Node) (node.State, error) {
	in, err := in.forMachine(n)
	if err != nil {
		return node.State{}, err
	}
	s := node.State{Version: node.StateVersion, Cluster: in.Certs.ClusterID(), ClusterName: in.Cluster.Name, Node: n.Name}
	if len(in.Certs.EncryptionKey) > 0 { // a worker that joined by itself has none
		// One key for each role: plans can group equal changes, and a worker cannot test guesses about a control plane's files.
		s.DigestKey = in.Certs.Digest("file digests", fmt.Append(nil, n.Role))
	}
	if err := in.refuseFlags(n); err != nil {
		return s, fmt.Errorf("%s: %w", n.Name, err)
	}
	for _, part := range []func(config.Node) ([]node.Resource, error){
		in.copyMark, in.networkMark, in.firewall, in.kernel, in.selinuxModule, in.mounts, in.networkManagers, in.serviceRoute,
		in.containerd, in.registries, in.earlyImages, in.certificates, in.flagFileStore, in.loadBalancer,
		in.etcd, in.apiserver, in.controllerManager, in.scheduler, in.bmcs, in.volumesDirectory, in.kubelet, in.lateImages,
		in.netfilterTools, in.crictl, in.backup, in.renewal,
	} {
		resources, err := part(n)
		if err != nil {
			return node.State{}, fmt.Errorf("%s: %w", n.Name, err)
		}
		s.Resources = append(s.Resources, resources...)
	}
	for path, f := range in.Cluster.HostOf(n).Files {
		if f.Unset != "" {
			return node.State{}, exit.Errorf(exit.Input, "%s: the source of %s is %s, and that variable of the environment is not set", n.Name, path, f.Unset)
		}
	}
	s.KeepsHost = in.Cluster.KeepsHosts()
	s, err = s.WithHost(in.host(n))
	if err != nil {
		return node.State{}, exit.Errorf(exit.Input, "%s: %w", n.Name, err)
	}
	return s, nil
}

// binary installs the bundle's executable name at path.
func (in *Input) binary(name, path string) (node.Resource, error) {
	b, ok := in.Payload.Binaries[name]
	if !ok {
		return node.Resource{}, fmt.Errorf("the bundle holds no binary %q: rebuild it with this version of slipway", name)
	}
	b.Path, b.Mode = path, 0o755
	return node.Resource{Binary: &b}, nil
}

func textFile(path string, mode uint32, content []byte) node.Resource {
	return node.Resource{File: &node.File{Path: path, Mode: mode, Content: content}}
}

func secretFile(path string, content []byte) node.Resource {
	return node.Resource{File: &node.File{Path: path, Mode: 0o600, Content: content, Secret: true}}
}

func dir(path string, mode uint32) node.Resource {
	return node.Resource{Dir: &node.Dir{Path: path, Mode: mode}}
}

func ids(resources []node.Resource) []node.ResourceID {
	out := make([]node.ResourceID, 0, len(resources))
	for _, r := range resources {
		out = append(out, r.ID())
	}
	return out
}

// settingsFile is like textFile, for settings that other tools may write again in their own layout.
func settingsFile(path string, mode uint32, syntax node.Syntax, content []byte) node.Resource {
	r := textFile(path, mode, content)
	r.File.Syntax = syntax
	return r
}

// sharedDir is a directory in which other tools keep files, too.
func sharedDir(path string) node.Resource {
	r := dir(path, 0o755)
	r.Dir.Shared = true
	return r
}
