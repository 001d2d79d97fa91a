package kubeconfig

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/usercache"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Kubectl returns a command, not yet started, that runs kubectl with args as the cluster's administrator. It unpacks
// kubectl from the cluster's bundle into the user's cache directory. Without a bundle for this machine, it uses the
// kubectl in PATH.
func Kubectl(via *reach.Reach, args ...string) (*exec.Cmd, error) {
	if via.LocalNode != "" { // a control plane has both
		return InstalledKubectl(true, args...), nil
	}
	kubeconfig, err := writeAdminKubeconfig(via)
	if err != nil {
		return nil, err
	}
	program, err := findKubectl(via)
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
func Helm(ctx context.Context, via *reach.Reach, args ...string) (*exec.Cmd, error) {
	if err := via.OpenBundle(); err != nil {
		return nil, err
	}
	program, err := helm.Find(ctx, via.Bundles)
	if err != nil {
		return nil, err
	}
	kubeconfig, err := writeAdminKubeconfig(via)
	if errors.Is(err, statedir.ErrEmpty) { // commands such as pull and package need no cluster
		kubeconfig, err = os.DevNull, nil
	}
	return command(program.Path, kubeconfig, args), err
}

// writeAdminKubeconfig writes the administrator's kubeconfig into the user's cache directory, and returns its path.
// With keys that [FetchMissing] has fetched, the file is in memory.
func writeAdminKubeconfig(via *reach.Reach) (string, error) {
	certs, server, err := way(via)
	if errors.Is(err, statedir.ErrEmpty) && via.Certs != nil {
		text, failed := ForAdmin(via)
		if failed != nil {
			return "", failed
		}
		path, failed := keepInMemory(text)
		if failed != nil {
			return "", errors.Join(err, failed)
		}
		return path, nil
	}
	if err != nil {
		return "", err
	}
	// It names the administrator's key in the state directory. So no second copy of the key is written, and none is
	// left when kubectl ends, however it ends.
	text, err := pki.AdminKubeconfig(via.Cluster.Name, server, certs.TrustBundle(pki.KubernetesCA), via.Dir.Path())
	if err != nil {
		return "", err
	}
	dir, err := usercache.Path()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return keep(dir, text)
}

// command lets plugins that call kubectl find the same, unless PATH has another.
func command(program, kubeconfig string, args []string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	path := strings.TrimPrefix(os.Getenv("PATH")+":"+filepath.Dir(program), ":") // an empty entry would be the working directory
	cmd.Env = slices.Concat(os.Environ(), noProxy(kubeconfig), []string{"KUBECONFIG=" + kubeconfig, "PATH=" + path})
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

func findKubectl(via *reach.Reach) (string, error) {
	b, why := openBundle(via)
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
func openBundle(via *reach.Reach) (*bundle.Bundle, error) {
	if runtime.GOOS != "linux" {
		return nil, bundle.AbsentError("the programs in a bundle run on Linux only")
	}
	if err := via.OpenBundle(); err != nil {
		return nil, err
	}
	return via.Bundles.For(runtime.GOARCH)
}

// FetchMissing sets via.Certs to the keys of the control planes if the state directory has none, as after --keys-in-memory
// or on a colleague's machine. It saves nothing. If no control plane gives them, via.Certs stays nil.
func FetchMissing(ctx context.Context, via *reach.Reach) error {
	if _, err := via.ReadStoredCerts(); !errors.Is(err, statedir.ErrEmpty) {
		return nil
	}
	err := reach.ControlPlanes(ctx, via)
	switch {
	case errors.Is(err, statedir.ErrEmpty):
		return nil
	case errors.Is(err, reach.ErrTakeOver):
		return exit.Wrap(err).WithRemedy("until it is taken over, give the same arguments on one of these machines to " +
			"`kubectl --kubeconfig " + layout.AdminConf + "`")
	}
	return err
}

// probeTimeout limits the question whether the administrator's certificate still works. Without an answer it is used as
// it is.
const probeTimeout = 1500 * time.Millisecond

// Follow makes sure that the state directory has an administrator's certificate that works. If the endpoint refuses the
// stored one, a colleague has revoked it or has rotated the CA. Follow then reads the keys and the access list from the
// control planes. It issues and saves a new certificate if one is needed. via.Dir may be read-only.
//
// Follow does nothing without keys. It only warns of failures, because the stored certificate may work all the same.
func Follow(ctx context.Context, via *reach.Reach) {
	stored, server, err := way(via)
	if err != nil {
		return
	}
	via.Certs = stored.Clone()
	_, err = via.Certs.EnsureAdmin(via.Cluster, time.Now()) // one that has merely expired needs no control plane
	if err == nil && (via.LocalNode != "" || isRefused(ctx, via, server)) {
		if err = reach.ControlPlanes(ctx, via); err == nil {
			_, err = via.Certs.EnsureAdmin(via.Cluster, time.Now())
		}
		if err == nil && !slices.ContainsFunc(via.Machines, (*reach.Machine).IsLoggedIn) {
			err = reach.ConnectErrors(via)
		}
	}
	if err == nil && (via.Certs.Serial() != stored.Serial() ||
		!bytes.Equal(via.Certs.TrustBundle(pki.KubernetesCA), stored.TrustBundle(pki.KubernetesCA)) ||
		!bytes.Equal(via.Certs.SharedLeaf(pki.Admin).Cert, stored.SharedLeaf(pki.Admin).Cert)) {
		err = save(via)
	}
	if err != nil {
		event.Warn(via.Sink, "the administrator's certificate in the state directory is out of date: "+err.Error())
	}
}

// isRefused reports whether the API at server answers, and does not accept the administrator's certificate or CA in
// via.Certs. It asks only if the state directory has seen the cluster run.
func isRefused(ctx context.Context, via *reach.Reach, server string) bool {
	if !via.Dir.State().HasServed() {
		return false
	}
	admin := via.Certs.SharedLeaf(pki.Admin)
	client, err := via.ConnectAPI(kube.Access{Server: server, CA: via.Certs.TrustBundle(pki.KubernetesCA), Cert: admin.Cert, Key: admin.Key})
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err = client.Typed.Discovery().RESTClient().Get().AbsPath("/version").MaxRetries(0).Do(ctx).Error()
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err)
}

// save writes via.Certs to the state directory, which it locks for that time. It keeps newer keys and revocations that
// another command has saved meanwhile.
func save(via *reach.Reach) error {
	dir, err := statedir.Open(via.Dir.Path())
	if err != nil {
		return err
	}
	defer dir.Close()
	stored, err := dir.Load()
	if err != nil {
		return err
	}
	if _, err := stored.Follow(via.Certs); err != nil {
		return err
	}
	stored.MergeAccess(via.Certs.AccessFile(), time.Now())
	if _, err := stored.EnsureAdmin(via.Cluster, time.Now()); err != nil {
		return err
	}
	return dir.Save(stored)
}
