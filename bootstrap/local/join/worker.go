package join

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/certificate"
	"k8s.io/client-go/util/certificate/csr"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// workerSteps checks m, and returns the steps that make it a worker. They take no lock, which neither the token nor a
// kubelet may write. client has the token, and server is the URL of the API.
func workerSteps(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface, server string) ([]plan.Step, error) {
	if err := f.OpenBundle(); err != nil {
		return nil, err
	}
	if err := inspect(ctx, f, m, client); err != nil {
		return nil, err
	}
	name, expired := m.Node.Name, m.HasExpiredCertificate()
	asKubelet := func(do func(context.Context, *kube.Client) error) func(context.Context) error {
		return func(ctx context.Context) error {
			kubelet, err := m.KubeletClient()
			if err != nil {
				return err
			}
			return do(ctx, kubelet)
		}
	}
	return step.Unlocked(slices.Concat(
		step.Stage(f, "certificate", "the token gets the kubelet its certificate", func(ctx context.Context, sink event.Sink) error {
			if err := claim(ctx, m, sink); err != nil {
				return err
			}
			if err := declaration.SaveLocal(f); err != nil { // reset needs it, however far this gets
				return err
			}
			if err := ensureClientCertificate(ctx, f, client, name); err != nil {
				return err
			}
			return guardNotRevoked(ctx, m)
		}, name),
		step.If(expired, step.New("pods", "pods that the cluster has given up are deleted",
			asKubelet(func(ctx context.Context, kubelet *kube.Client) error { return kubelet.DeleteOrphanedPods(ctx, name) }))),
		step.New("install", "programs and images are installed, and the kubelet starts", func(ctx context.Context) error {
			if err := install.SendBlobs(ctx, f, f.Machines); err != nil {
				return err
			}
			if err := install.Converge(ctx, f, f.Machines); err != nil || !expired {
				return err
			}
			return fleet.RestartKubelets(ctx, f, f.Machines, "its certificate had expired")
		}, name),
		step.Stage(f, "ready", "its Node becomes Ready", func(ctx context.Context, sink event.Sink) error {
			ready, cancel := f.WithTimeout(ctx)
			defer cancel()
			isReady := func(ctx context.Context) error { return nodeReady(ctx, f, server, name) }
			if err := wait.Wait(ready, sink, install.JoinedCondition(f, name, isReady)); err != nil {
				return err
			}
			return renewClientCertificate(ctx, f, m)
		}, name),
		step.New("test", testsNetwork,
			asKubelet(func(ctx context.Context, kubelet *kube.Client) error {
				return connectivity.WaitJoined(ctx, f, kubelet, name)
			})),
	)), nil
}

// testsNetwork describes the last step of a join.
const testsNetwork = "DNS, Services and the paths to other nodes are tried"

// nodeReady returns nil if the named Node is Ready. It uses the kubelet's certificate, which may read its own Node.
func nodeReady(ctx context.Context, f *fleet.Fleet, server, name string) error {
	client, err := f.KubeletClientAt(server)
	if err != nil {
		return err
	}
	n, err := client.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if why := kube.NotReadyReason(n); why != "" {
		return errors.New(why)
	}
	return nil
}

// withWorker adds n to c as its last node, and returns the completed cluster. It refuses a name or an address in use.
func withWorker(c *config.Cluster, n config.Node) (*config.Cluster, error) {
	for _, other := range c.Nodes {
		if other.Address == n.Address {
			return nil, addressTaken(n, other)
		}
		if other.Name == n.Name {
			return nil, nameTaken(n.Name)
		}
	}
	c.Nodes = append(c.Nodes, n)
	return declaration.Complete(c)
}

// ensureClientCertificate requests the kubelet's first client certificate with the token, and writes it where the
// kubelet renews it. The kubelet could request it, but would need the token on disk. The certificate lasts one hour,
// the most that a token may ask for. A valid one from an earlier attempt is kept.
func ensureClientCertificate(ctx context.Context, f *fleet.Fleet, client kubernetes.Interface, node string) error {
	return requestClientCertificate(ctx, f, client, node, time.Minute, ptr.To(time.Hour))
}

// renewClientCertificate uses the first certificate to request one that lasts longer, because the machine may be off
// for more than an hour.
func renewClientCertificate(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	client, err := m.KubeletClient()
	if err != nil {
		return err
	}
	return requestClientCertificate(ctx, f, client.Typed, m.Node.Name, 2*time.Hour, nil)
}

// requestClientCertificate requests and stores the kubelet's client certificate, unless the current one is valid for
// at least minValid. A nil lifetime asks for the signer's default.
func requestClientCertificate(
	ctx context.Context, f *fleet.Fleet, client kubernetes.Interface, node string, minValid time.Duration, lifetime *time.Duration,
) error {
	dir := filepath.Dir(f.Local.Path(components.KubeletClientCurrent))
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	store, err := certificate.NewFileStore("kubelet-client", dir, dir, "", "")
	if err != nil {
		return fmt.Errorf("keep the kubelet's certificate: %w", err)
	}
	user := "system:node:" + node
	if pair, err := store.Current(); err == nil && validFor(f, pair, user, minValid) {
		return nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	keyText, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err != nil {
		return err
	}
	request, err := cert.MakeCSR(key, &pkix.Name{CommonName: user, Organization: []string{"system:nodes"}}, nil, nil)
	if err != nil {
		return err
	}
	usages := []certificatesv1.KeyUsage{certificatesv1.UsageDigitalSignature, certificatesv1.UsageClientAuth}
	name, uid, err := csr.RequestCertificateWithContext(ctx, client, request, "",
		certificatesv1.KubeAPIServerClientKubeletSignerName, lifetime, usages, key)
	if err != nil {
		return fmt.Errorf("ask for the kubelet's certificate: %w", err)
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	text, err := csr.WaitForCertificate(ctx, client, name, uid)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the cluster did not decide about the kubelet's certificate, request %s: %w; on a control plane, `kubectl -n kube-system logs -l k8s-app=kubelet-approver` tells why", name, err)
	}
	if err != nil {
		return fmt.Errorf("the kubelet's certificate, request %s: %w", name, err)
	}
	if _, err := store.Update(text, keyText); err != nil {
		return err
	}
	return durable.SyncDir(dir) // the store syncs the certificate, but not the link to it
}

// validFor reports whether pair is a client certificate of this cluster for user, and is valid for at least minValid.
func validFor(f *fleet.Fleet, pair *tls.Certificate, user string, minValid time.Duration) bool {
	if pair.Leaf == nil || pair.Leaf.Subject.CommonName != user || time.Until(pair.Leaf.NotAfter) < minValid {
		return false
	}
	_, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: f.CertPool(pki.KubernetesCA),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}
