package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
	"github.com/slipway/slipway/pki"
)

// trial is one place at which a key can be used.
type trial struct {
	key   pki.Key
	where string
	// works reports whether the version of key in keys works there. An error means that this is not known.
	works func(ctx context.Context, keys *pki.Set) (bool, error)
}

// trialTries is how often a trial is made while it gives errors. A server may close a connection before its refusal has
// arrived.
const trialTries = 5

// prove makes the trial with the new keys and with the old ones.
func (t trial) prove(ctx context.Context, old, current *pki.Set) report.Proof {
	try := func(keys *pki.Set) (works bool, err error) {
		for range trialTries {
			if works, err = t.works(ctx, keys); err == nil {
				break
			}
		}
		return works, err
	}
	p := report.Proof{Key: string(t.key), Where: t.where}
	oldWorks, oldErr := try(old)
	newWorks, newErr := try(current)
	switch err := cmp.Or(oldErr, newErr); {
	case oldErr == nil && oldWorks:
		p.Problem = "the old key STILL WORKS"
	case err != nil:
		p.Problem = sanitize.Line("not proven: " + err.Error())
	case !newWorks:
		p.Problem = "not proven: the new key fails, too"
	}
	return p
}

// proveUseless tries the old keys at every API server, etcd member and kubelet.
func (r *rotation) proveUseless(ctx context.Context, d *drilling) (proofs []report.Proof, _ error) {
	trials, err := kubeletTrials(ctx, d)
	if err != nil {
		return nil, err
	}
	for _, m := range d.fleet.ControlPlanes() {
		trials = append(trials, r.controlPlaneTrials(d.fleet, m)...)
	}
	for _, t := range trials {
		proofs = append(proofs, t.prove(ctx, r.old, d.fleet.Certs))
	}
	return proofs, ctx.Err()
}

// controlPlaneTrials returns the trials at the API server and the etcd member of m.
func (r *rotation) controlPlaneTrials(f *fleet.Fleet, m *fleet.Machine) []trial {
	name, etcdCA := m.Node.Name, f.Certs.TrustBundle(pki.EtcdCA)
	api := traffic.Access{Server: fleet.APIURL(m.Node.Address), CA: f.Certs.TrustBundle(pki.KubernetesCA), Dial: m.Host.Dial}
	clients := traffic.Access{Server: fleet.EtcdClientURL(m.Node.Address), CA: etcdCA, Dial: m.Host.Dial}
	peers := traffic.Access{Server: components.PeerURL(m.Node), CA: etcdCA, Dial: m.Host.Dial}
	proxied := http.Header{"X-Remote-User": {"slipway-drill"}}
	return []trial{
		{pki.KeyKubernetesCA, "API server of " + name, tryLeaf(f, m, pki.SuperAdmin, api, "/api", nil)},
		{pki.KeyFrontProxyCA, "API server of " + name, tryLeaf(f, m, pki.FrontProxyClient, api, "/api", proxied)},
		{pki.KeyEtcdCA, "etcd's client port of " + name, tryLeaf(f, m, pki.APIServerEtcdClient, clients, "/version", nil)},
		{pki.KeyEtcdCA, "etcd's peer port of " + name, tryLeaf(f, m, pki.EtcdPeer, peers, "/version", nil)},
		{pki.KeyServiceAccount, "API server of " + name, func(ctx context.Context, keys *pki.Set) (bool, error) {
			token, err := traffic.ResignToken(r.pod.Token(), keys.ServiceAccount.Key)
			if err != nil {
				return false, err
			}
			return traffic.TryCredentials(ctx, api, "/api", http.Header{"Authorization": {"Bearer " + token}})
		}},
		{pki.KeyEncryption, "etcd's data on " + name, func(ctx context.Context, keys *pki.Set) (bool, error) {
			provider := "secretbox:v1:" + keys.EncryptionKeys()[0].Name + ":"
			if keys != r.old && f.Cluster.HasFile(layout.APIServer, flagfile.Encryption) {
				provider = "" // a key of the operator's may encrypt
			}
			client, err := m.Etcd()
			if err != nil {
				return false, err
			}
			found, err := client.FindEncrypted(ctx, provider)
			return found != "", errors.Join(err, client.Close())
		}},
	}
}

// kubeletTrials returns a trial for each Node. They connect from a control plane, as its API server does.
func kubeletTrials(ctx context.Context, d *drilling) (trials []trial, _ error) {
	client, err := d.fleet.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := client.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list Nodes: %w", err)
	}
	from := d.fleet.ControlPlanes()[0]
	for _, n := range nodes.Items {
		host := n.Name
		if i := slices.IndexFunc(n.Status.Addresses,
			func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP }); i >= 0 {
			host = n.Status.Addresses[i].Address
		}
		kubelet := traffic.Access{
			Server: "https://" + net.JoinHostPort(host, fmt.Sprint(n.Status.DaemonEndpoints.KubeletEndpoint.Port)),
			CA:     d.fleet.Certs.TrustBundle(pki.KubernetesCA), Dial: from.Host.Dial,
		}
		trials = append(trials, trial{pki.KeyKubernetesCA, "kubelet of " + n.Name,
			tryLeaf(d.fleet, from, pki.APIServerKubeletClient, kubelet, "/healthz", nil)})
	}
	return trials, nil
}

// tryLeaf returns a [trial.works] that issues the named leaf certificate for m, and sends a request with it to server.
func tryLeaf(
	f *fleet.Fleet, m *fleet.Machine, leaf string, server traffic.Access, path string, header http.Header,
) func(context.Context, *pki.Set) (bool, error) {
	return func(ctx context.Context, keys *pki.Set) (bool, error) {
		pair, err := keys.IssueLeaf(f.Cluster, m.Node, leaf, time.Now())
		if err != nil {
			return false, err
		}
		server.Cert, server.Key = pair.Cert, pair.Key
		return traffic.TryCredentials(ctx, server, path, header)
	}
}
