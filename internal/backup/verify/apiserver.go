package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"k8s.io/client-go/discovery"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/pki"
)

// egress is a configuration that blocks the API server's connections to webhooks and aggregated APIs in the archive, by
// routing them to a socket that nothing listens on. It does not affect etcd.
//
// https://kubernetes.io/docs/tasks/extend-kubernetes/setup-konnectivity/
const egress = `apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections:
- name: cluster
  connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %[1]q}}}
- name: controlplane
  connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %[1]q}}}
`

// api is the scratch API server, seen by its only client.
type api struct {
	disco discovery.DiscoveryInterface
}

// readBack runs an API server over the restored etcd and reads every object through it. keys is its
// EncryptionConfiguration, or nil.
func (r *run) readBack(ctx context.Context, keys []byte) error {
	began := time.Now()
	return r.withAPIServer(ctx, r.readingFlags(), keys, func(access Server, store kube.Store) error {
		resources, err := r.resources(ctx, &api{store.Client.Typed.Discovery()}) // which waits for the custom ones
		if err != nil {
			return err
		}
		r.recordStep("run kube-apiserver "+r.version, "it is ready over the restored data", began)
		if r.use != nil {
			return r.use(access)
		}
		began = time.Now()
		if err := r.countObjects(ctx, store, resources); err != nil {
			return err
		}
		r.report.Restored = true
		r.recordStep("read every object",
			fmt.Sprintf("%d objects of %d resources", r.report.Objects, len(r.report.Resources)), began)
		return nil
	})
}

// withAPIServer runs an API server with more flags until use returns. It needs the etcd of [run.withEtcd].
func (r *run) withAPIServer(ctx context.Context, flags []string, keys []byte, use func(Server, kube.Store) error) (err error) {
	access := Server{Revision: r.report.Manifest.Etcd.Revision}
	if access.Token, err = r.writeServerFiles(); err != nil {
		return noPlace(err)
	}
	if access.Port, err = freePort(); err != nil {
		return err
	}
	if flags = overridden(flags, r.isolatingFlags(access.Port)...); keys != nil {
		flags = append(flags, "--encryption-provider-config="+keysPath)
	}
	server, err := r.start(ctx, layout.APIServer, "kube", keys, append([]string{layout.APIServer}, flags...)...)
	if err != nil {
		return err
	}
	defer server.stop()
	var store kube.Store
	err = r.await(ctx, server, "the copy's API server is ready", func(ctx context.Context) (err error) {
		if access.CA, err = os.ReadFile(r.dir.Path("apiserver.crt")); err != nil {
			return err // it makes its certificate first
		}
		if store, err = access.Connect(nil); err != nil {
			return err
		}
		return checkReady(ctx, store.Client)
	})
	if err != nil {
		return err
	}
	if err := use(access, store); err != nil {
		return cmp.Or(server.alive(), err)
	}
	return nil
}

// checkReady returns nil if the API server is ready, apart from its caches: see [etcd.Client.HideSecrets].
func checkReady(ctx context.Context, client *kube.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	said, err := client.Typed.Discovery().RESTClient().Get().AbsPath("/readyz").Param("exclude", "informer-sync").DoRaw(ctx)
	if err != nil {
		return fmt.Errorf("%w: %s", err, said)
	}
	return nil
}

// writeServerFiles writes the files that the API server needs, and returns the token of its only user.
func (r *run) writeServerFiles() (token string, err error) {
	token = rand.Text()
	public, private, err := anyPair()
	if err != nil {
		return "", err
	}
	for name, content := range map[string][]byte{
		"token": []byte(token + ",proof,proof,system:masters\n"), "sa.pub": public, "sa.key": private,
		"egress.yaml": fmt.Appendf(nil, egress, r.dir.Path("nobody.sock")),
	} {
		if err := os.WriteFile(r.dir.Path(name), content, 0o600); err != nil {
			return "", err
		}
	}
	return token, nil
}

// encryptionFile returns the EncryptionConfiguration that reads the archive, or nil without its keys.
func (r *run) encryptionFile() ([]byte, error) {
	if r.encryption != nil || r.keys == nil {
		return r.encryption, nil
	}
	set, err := flagfile.Decode(r.keys[pki.FlagFilesPath])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pki.FlagFilesPath, err)
	}
	if set.Encryption != nil {
		return set.Encryption, nil
	}
	return r.keys[pki.EncryptionPath], nil
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, noPlace(err)
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}

// anyPair generates a throwaway key pair for service account tokens. With the cluster's own pair, any pod on the
// machine's network could read every Secret here.
func anyPair() (public, private []byte, err error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, nil, err
	}
	text, err := x509.MarshalPKIXPublicKey(key.Public())
	public = pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: text})
	private = pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	return public, private, err
}

// isolatingFlags returns the flags with which an API server has one user, and reaches nothing but its own etcd.
func (r *run) isolatingFlags(port int) []string {
	return []string{
		"--etcd-servers=unix://" + r.dir.Path(clientSocket),
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port=" + strconv.Itoa(port), "--cert-dir=" + r.dir.Path(""),
		"--token-auth-file=" + r.dir.Path("token"), "--anonymous-auth=false", "--authorization-mode=AlwaysAllow",
		"--service-account-issuer=" + r.cluster.ServiceAccountIssuer(),
		"--service-account-key-file=" + r.dir.Path("sa.pub"), "--service-account-signing-key-file=" + r.dir.Path("sa.key"),
		"--service-cluster-ip-range=" + config.CommaList(r.cluster.Network.ServiceRanges()),
		"--service-node-port-range=" + r.cluster.Network.NodePorts,
		"--egress-selector-config-file=" + r.dir.Path("egress.yaml"), "--endpoint-reconciler-type=none",
	}
}

// readingFlags returns the flags of an API server that only reads.
func (r *run) readingFlags() []string {
	flags := []string{
		"--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
		// What is read is what the archive holds, at its revision: nothing may be compacted, and nothing cached.
		"--watch-cache=false", "--etcd-compaction-interval=0", "--etcd-count-metric-poll-period=0",
		"--enable-priority-and-fairness=false", "--profiling=false",
	}
	// Of the cluster's own flags, those that say what can be stored.
	for _, name := range []string{"feature-gates", "runtime-config"} {
		if v := r.cluster.Flags[layout.APIServer][name]; v != "" {
			flags = append(flags, "--"+name+"="+v)
		}
	}
	return flags
}

// EncryptionFor returns an EncryptionConfiguration that reads the archives of a cluster, including those from before
// its rotations. installed is the configuration that the cluster has for a file of the operator's, or nil.
func EncryptionFor(certs *pki.Set, installed []byte) ([]byte, error) {
	certs = certs.Clone()
	certs.SetReadsRetired(true)
	text, err := (&components.Input{Certs: certs}).EncryptionFile()
	if err != nil || installed == nil {
		return text, err
	}
	own, err := flagfile.ParseRules(text)
	if err != nil {
		return nil, err
	}
	rules, err := flagfile.ParseRules(installed)
	if err == nil {
		rules, err = rules.Merge(own, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("the file for %s: %w", flagfile.Encryption, err)
	}
	return rules.Encode()
}

// encryptionOfFiles is [EncryptionFor] for the contents of pki.ArchivedPaths.
func encryptionOfFiles(certs *pki.Set, files map[string][]byte) ([]byte, error) {
	set, err := flagfile.Decode(files[pki.FlagFilesPath])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pki.FlagFilesPath, err)
	}
	return EncryptionFor(certs, set.Encryption)
}
