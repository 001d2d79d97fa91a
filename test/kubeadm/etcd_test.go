//go:build torture

package kubeadm

import (
	"archive/tar"
	"os"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// etcdOf is the variable that gives kubeadm's cluster the etcd of another version of Kubernetes.
const etcdOf = "ETCD_OF"

// addOtherEtcd puts the image of etcd that [etcdOf] asks for into the payload, and takes it out of names.
func addOtherEtcd(t *testing.T, payload *tar.Writer, names map[string]string) error {
	version := os.Getenv(etcdOf)
	if version == "" {
		return nil
	}
	ref, other := harness.KubeadmImageNames(names, "etcd")[0], harness.OpenKubeadmBuild(t, version)
	delete(names, ref)
	_, images := other.Bundle.ForRole("control-plane")
	image, err := other.Layout(images, map[string]string{ref: "etcd"})
	if err != nil {
		return err
	}
	return harness.AddToTar(payload, "opt/etcd-images.tar", 0o644, image)
}
