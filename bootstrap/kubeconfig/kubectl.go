package kubeconfig

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Kubectl returns a command, not yet started, that runs kubectl with args as the cluster's administrator. It unpacks
// kubectl from the cluster's bundle into the user's cache directory. Without a bundle for this machine, it uses the
// kubectl in PATH.
func Kubectl(f *fleet.Fleet, args ...string) (*exec.Cmd, error) {
	if f.LocalNode != "" { // a control plane has both
		return InstalledKubectl(true, args...), nil
	}
	kubeconfig, err := writeAdminKubeconfig(f)
	if err != nil {
		return nil, err
	}
	program, err := findKubectl(f)
	if err != nil {
		return nil, err
	}
	return command(program, kubeconfig, args), nil
}

// InstalledKubectl returns a command, not yet started, that takes nothing from a cluster file. On a control plane that
// was made by hand, it runs that machine's kubectl as the administrator. Elsewhere it runs the kubectl in PATH, without
// a cluster.
func InstalledKubectl(onControlPlane bool, args ...string) *exec.Cmd {
	if onControlPlane {
		return command(layout.FindPrograms("")+"/kubectl", layout.AdminConf, args)
	}
	cmd := exec.Command("kubectl", args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	return cmd
}

// Helm returns a command, not yet started, that runs the bundle's helm with args as the cluster's administrator.
func Helm(ctx context.Context, f *fleet.Fleet, args ...string) (*exec.Cmd, error) {
	if err := f.OpenBundle(); err != nil {
		return nil, err
	}
	program, err := helm.Find(ctx, f.Bundles)
	if err != nil {
		return nil, err
	}
	kubeconfig, err := writeAdminKubeconfig(f)
	if errors.Is(err, statedir.ErrEmpty) { // commands such as pull and package need no cluster
		kubeconfig, err = os.DevNull, nil
	}
	return command(program.Path, kubeconfig, args), err
}

// writeAdminKubeconfig writes the administrator's kubeconfig into the user's cache directory, and returns its path.
func writeAdminKubeconfig(f *fleet.Fleet) (string, error) {
	certs, server, err := way(f)
	if err != nil {
		return "", err
	}
	// It names the administrator's key in the state directory. So no second copy of the key is written, and none is
	// left when kubectl ends, however it ends.
	text, err := pki.AdminKubeconfig(f.Cluster.Name, server, certs.TrustBundle(pki.KubernetesCA), f.Dir.Path())
	if err != nil {
		return "", err
	}
	caches, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the cache directory: %w", err)
	}
	dir := filepath.Join(caches, "slipway")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return keep(dir, text)
}

// command lets plugins that call kubectl find the same, unless PATH has another.
func command(program, kubeconfig string, args []string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	path := strings.TrimPrefix(os.Getenv("PATH")+":"+filepath.Dir(program), ":") // an empty entry would be the working directory
	cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "PATH="+path)
	return cmd
}

// keep returns the path of a file in dir with that kubeconfig.
func keep(dir string, kubeconfig []byte) (string, error) {
	sum := sha256.Sum256(kubeconfig)
	path := filepath.Join(dir, "kubeconfig-"+hex.EncodeToString(sum[:8]))
	if have, err := os.ReadFile(path); err != nil || !bytes.Equal(have, kubeconfig) {
		// It is read-only, so that "kubectl config" fails instead of changing what the next run does not use.
		if err := safefile.WriteSecret(path, kubeconfig, 0o400); err != nil {
			return "", err
		}
	}
	return path, safefile.Check(path)
}

func findKubectl(f *fleet.Fleet) (string, error) {
	b, why := openBundle(f)
	if why == nil {
		return b.Unpack("kube", "kubectl")
	}
	if !errors.Is(why, fs.ErrNotExist) { // a bundle that is damaged, or that others can change
		return "", why
	}
	path, err := exec.LookPath("kubectl")
	if err != nil {
		return "", fmt.Errorf("install kubectl: none is in PATH, and the cluster's own cannot be used here: %w", why)
	}
	return path, nil
}

// openBundle opens the cluster's bundle. The error is fs.ErrNotExist if there is none whose programs run on this
// machine, and says why.
func openBundle(f *fleet.Fleet) (*bundle.Bundle, error) {
	if runtime.GOOS != "linux" {
		return nil, bundle.AbsentError("the programs in a bundle run on Linux only")
	}
	if err := f.OpenBundle(); err != nil {
		return nil, err
	}
	return f.Bundles.For(runtime.GOARCH)
}
