//go:build bench

package bench

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/test/harness"
)

// newPath is where new executables lie on a machine until they are put in place.
const newPath = "/usr/local/lib/upgrade"

// pack writes what kubeadm's machines are sent: all of the old version, and what of the new one differs.
func (u *upgradeBench) pack() (err error) {
	if u.to.Program, err = harness.CompileKubeadm(u.to.Root, u.to.Version); err != nil {
		return err
	}
	u.from.Program = u.to.Program
	if err := pack(u.from); err != nil {
		return err
	}
	had, err := u.from.KubeadmImages()
	if err != nil {
		return err
	}
	names, err := u.to.KubeadmImages()
	if err != nil {
		return err
	}
	for _, role := range []string{"control-plane", "worker"} {
		if err := u.packNew(role, had, names); err != nil {
			return fmt.Errorf("pack the upgrade for kubeadm's %s machines: %w", role, err)
		}
	}
	return nil
}

// packNew packs for one role. Images that are the same under the same names are there already, as they are for slipway.
func (u *upgradeBench) packNew(role string, had, names map[string]string) error {
	out, err := os.Create(filepath.Join(u.to.Payload, role+".tar"))
	if err != nil {
		return err
	}
	defer out.Close()
	archive := tar.NewWriter(out)
	oldBinaries, oldImages := u.from.Bundle.ForRole(role)
	binaries, images := u.to.Bundle.ForRole(role)
	for _, b := range binaries {
		isSame := slices.ContainsFunc(oldBinaries, func(o bundle.Binary) bool { return o.Name == b.Name && o.SHA256 == b.SHA256 })
		if isSame || strings.HasPrefix(b.Name, "etcd") { // kubeadm has those only in its image
			continue
		}
		if b.Name != "kube" { // what would have to be started anew, and slipway would do
			return fmt.Errorf("%s differs between the bundles, and the procedure has no step for it", b.Name)
		}
		var content bytes.Buffer
		if err := u.to.Bundle.Extract(b, &content); err != nil {
			return err
		}
		if err := harness.AddToTar(archive, newPath[1:]+"/"+b.Name, 0o755, content.Bytes()); err != nil {
			return err
		}
	}
	images = slices.DeleteFunc(slices.Clone(images), func(i bundle.Image) bool {
		if role == "worker" && (i.Name == "loadbalancer" || i.Name == "kube") { // what no pod of theirs runs
			return true
		}
		return slices.Equal(harness.KubeadmImageNames(had, i.Name), harness.KubeadmImageNames(names, i.Name)) && slices.ContainsFunc(oldImages, func(o bundle.Image) bool { return o.Manifest.Digest == i.Manifest.Digest })
	})
	layout, err := u.to.Layout(images, names)
	if err != nil {
		return err
	}
	if err := harness.AddToTar(archive, imagesPath[1:], 0o644, layout); err != nil {
		return err
	}
	return archive.Close()
}
