package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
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

// readBack runs the archive's API server over the restored etcd and reads every object through it.
func (r *run) readBack(ctx context.Context) error {
	began, access := time.Now(), Server{Revision: r.report.Manifest.Etcd.Revision}
	var err error
	if access.Port, access.Token, err = r.writeServerFiles(); err != nil {
		return err
	}
	server, err := r.start(ctx, layout.APIServer, "kube", append([]string{layout.APIServer}, r.apiserverFlags(access.Port)...)...)
	if err != nil {
		return err
	}
	defer server.stop()
	var store kube.Store
	err = r.await(ctx, server, "the API server is ready", func(ctx context.Context) (err error) {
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
	resources, err := r.resources(ctx, &api{store.Client.Typed.Discovery()}) // which waits for the custom ones
	if err != nil {
		return cmp.Or(server.alive(), err)
	}
	r.recordStep("run kube-apiserver "+r.version, "it is ready over the restored data", began)
	if r.use != nil {
		return r.use(access)
	}
	began = time.Now()
	if err := r.countObjects(ctx, store, resources); err != nil {
		return cmp.Or(server.alive(), err)
	}
	r.report.Restored = true
	r.recordStep("read every object",
		fmt.Sprintf("%d objects of %d resources", r.report.Objects, len(r.report.Resources)), began)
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

// writeServerFiles writes the files that the API server needs, and picks its port.
func (r *run) writeServerFiles() (port int, token string, err error) {
	random := make([]byte, 32)
	if _, err := rand.Read(random); err != nil {
		return 0, "", err
	}
	token = hex.EncodeToString(random)
	public, private, err := anyPair()
	if err != nil {
		return 0, "", err
	}
	files := map[string][]byte{
		"token": []byte(token + ",proof,proof,system:masters\n"), "sa.pub": public, "sa.key": private,
		"egress.yaml": fmt.Appendf(nil, egress, r.dir.Path("nobody.sock")),
	}
	if r.encryption != nil {
		files["encryption.yaml"] = r.encryption
	} else if r.keys != nil {
		set, err := flagfile.Decode(r.keys[pki.FlagFilesPath])
		if err != nil {
			return 0, "", fmt.Errorf("%s: %w", pki.FlagFilesPath, err)
		}
		if files["encryption.yaml"] = set.Encryption; set.Encryption == nil {
			files["encryption.yaml"] = r.keys[pki.EncryptionPath]
		}
	}
	for name, content := range files {
		if err := os.WriteFile(r.dir.Path(name), content, 0o600); err != nil {
			return 0, "", err
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, "", err
	}
	return l.Addr().(*net.TCPAddr).Port, token, l.Close()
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

func (r *run) apiserverFlags(port int) []string {
	flags := []string{
		"--etcd-servers=unix://" + r.dir.Path(clientSocket),
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port=" + strconv.Itoa(port), "--cert-dir=" + r.dir.Path(""),
		"--token-auth-file=" + r.dir.Path("token"), "--anonymous-auth=false", "--authorization-mode=AlwaysAllow",
		"--service-account-issuer=" + r.cluster.ServiceAccountIssuer(),
		"--service-account-key-file=" + r.dir.Path("sa.pub"), "--service-account-signing-key-file=" + r.dir.Path("sa.key"),
		"--service-cluster-ip-range=" + config.CommaList(r.cluster.Network.ServiceRanges()),
		"--service-node-port-range=" + r.cluster.Network.NodePorts,
		"--egress-selector-config-file=" + r.dir.Path("egress.yaml"), "--endpoint-reconciler-type=none",
		"--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
		// What is read is what the archive holds, at its revision: nothing may be compacted, and nothing cached.
		"--watch-cache=false", "--etcd-compaction-interval=0", "--etcd-count-metric-poll-period=0",
		"--enable-priority-and-fairness=false", "--profiling=false",
	}
	if r.keys != nil {
		flags = append(flags, "--encryption-provider-config="+r.dir.Path("encryption.yaml"))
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
