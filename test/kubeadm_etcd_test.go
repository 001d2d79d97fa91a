//go:build torture

package test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// addNewerEtcd puts an image of etcd into the payload if kubeadm installs another minor version than the bundle has, and
// takes it out of names. The program is that of the module which Slipway uses as a library.
func (b *bench) addNewerEtcd(payload *tar.Writer, names map[string]string) error {
	ref := named(names, "etcd")[0]
	wanted := ref[strings.LastIndexByte(ref, ':')+1:]
	if kubeversion.SameMinor(wanted, b.bundle.Manifest().Versions["etcd"]) {
		return nil
	}
	if !kubeversion.SameMinor(wanted, etcdversion.Version) {
		return fmt.Errorf("kubeadm installs etcd %s, and go.mod has %s", wanted, etcdversion.Version)
	}
	delete(names, ref)
	path := filepath.Join(b.root, "build", "bench", "etcd")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "go.etcd.io/etcd/server/v3")
	build.Env = compile.GoEnv()
	if said, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("compile etcd: %w\n%s", err, said)
	}
	server, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	binary, err := b.bundle.Program("etcdctl")
	if err != nil {
		return err
	}
	var client, files bytes.Buffer
	if err := b.bundle.Extract(binary, &client); err != nil {
		return err
	}
	layer := tar.NewWriter(&files)
	for name, program := range map[string][]byte{"etcd": server, "etcdctl": client.Bytes()} {
		if err := put(layer, "usr/local/bin/"+name, 0o755, program); err != nil {
			return err
		}
	}
	if err := layer.Close(); err != nil {
		return err
	}
	image, err := savedImage(ref, files.Bytes())
	if err != nil {
		return err
	}
	return put(payload, "opt/etcd-images.tar", 0o644, image)
}

// convertEtcd wants a takeover refused while kubeadm's etcd has data that the bundle's cannot read, and pastes the remedy.
func (c *cluster) convertEtcd(file string) {
	c.t.Helper()
	if kubeversion.SameMinor(c.etcdOfKubeadm(), openBench(c.t, kubernetesVersion()).bundle.Manifest().Versions["etcd"]) {
		return
	}
	out := strings.Join(strings.Fields(c.want(4, "plan", "-f", file, "--take-over")), " ")
	remedy := regexp.MustCompile(`kubectl --kubeconfig /etc/kubernetes/admin.conf (-n .* downgrade enable [0-9.]*[0-9])`).FindStringSubmatch(out)
	if remedy == nil {
		c.t.Fatalf("the refusal has no remedy:\n%s", out)
	}
	c.kubectl(strings.Fields(strings.ReplaceAll(remedy[1], "'", ""))...)
	eventually(c.t, time.Minute, "a plan after the conversion", func() error {
		if r := c.run("plan", "-f", file, "--take-over"); r.code != 2 {
			return fmt.Errorf("exit %d: %s", r.code, r.stderr)
		}
		return nil
	})
}

// etcdOfKubeadm returns the version of the etcd that runs on the first control plane.
func (c *cluster) etcdOfKubeadm() string {
	return strings.Fields(c.kubectl("-n", "kube-system", "exec", "etcd-cp-1", "--", "etcd", "--version"))[2]
}
