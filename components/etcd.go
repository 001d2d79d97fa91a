package components

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// EtcdEntry holds the initial-cluster flags of an etcd member, which etcd reads only at its first start. Slipway stores
// them unchanged, so that adding a member does not change the manifests of the others and restart them.
type EtcdEntry struct {
	Initial  string `json:"initial"`            // --initial-cluster: NAME=URL,…, including the member itself
	Existing bool   `json:"existing,omitempty"` // the member joins a running cluster
	// Token is the initial cluster token, or "" for the cluster's first members. Each later join and each restore has a
	// new one, so the manifest of a former member cannot start from the data of this member.
	Token string `json:"token,omitempty"`
}

// EtcdEntry returns the initial-cluster flags of the etcd member on n. If [Input.Members] has no entry for n, they
// describe a new cluster of all control planes.
func (in *Input) EtcdEntry(n config.Node) EtcdEntry {
	if m, ok := in.Members[n.Name]; ok {
		return m
	}
	var members []string
	for _, cp := range in.Cluster.ControlPlanes() {
		members = append(members, cp.Name+"="+PeerURL(cp))
	}
	return EtcdEntry{Initial: strings.Join(members, ",")}
}

// PeerURL returns the URL at which the etcd member on n serves the other members.
func PeerURL(n config.Node) string { return httpsURL(n.Address, layout.EtcdPeerPort) }

// etcd is the member of this control plane. All members are named from the start, so that they can be
// started at the same time and find their quorum without waiting for one another's data.
func (in *Input) etcd(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	user := in.Facts[n.Name].EtcdUser
	if user.User == 0 {
		return nil, errors.New("etcd cannot run as root: give the machine's user etcd another number than 0")
	}
	mark, keys := EtcdMarkFile(in.token(n), n.Name), in.etcdKeys(n, user)
	mark.User, mark.Group = user.User, user.Group
	link := markLink(mark)
	pod := staticPod{
		name: "etcd", node: n.Name, image: in.Payload.Images["etcd"], command: in.flagged(in.etcdCommand(n)), cpu: "100m",
		// The keys are where kubeadm's pod has them: people know their etcdctl commands by heart.
		mounts: []mount{{path: layout.EtcdKeys, at: layout.EtcdPKI}, {path: layout.Etcd, write: true}, {path: link.Path, file: true}},
		env:    []corev1.EnvVar{{Name: markVariable, Value: mark.Path}},
		inputs: keys,
		published: map[string]string{
			"kubeadm.kubernetes.io/etcd.advertise-client-urls": httpsURL(n.Address, layout.EtcdClientPort),
		},
		security: &corev1.SecurityContext{
			RunAsUser: ptr.To(int64(user.User)), RunAsGroup: ptr.To(int64(user.Group)), RunAsNonRoot: ptr.To(true),
			AllowPrivilegeEscalation: ptr.To(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		// Of the member alone: a member that lost its quorum must not be killed for it.
		liveness:  httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.EtcdMetricsPort, "/livez"),
		readiness: httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.EtcdMetricsPort, "/readyz"),
	}
	files, err := in.addFlagFiles(&pod, user)
	if err != nil {
		return nil, err
	}
	manifest, err := in.manifestOf(pod)
	if err != nil {
		return nil, err
	}
	manifest.File.Data = &node.DataDir{Path: layout.EtcdMember, User: user.User, Group: user.Group}
	out := append([]node.Resource{
		{Account: &user}, owned(dir(layout.Etcd, 0o700), user), {File: mark}, {File: link}, owned(dir(layout.EtcdKeys, 0o700), user),
	}, keys...)
	tool, err := in.binary("etcdutl", in.programs(n)+"/etcdutl")
	if err != nil {
		return nil, err
	}
	out = append(out, tool, in.alias(n, "etcdctl", "etcdutl"))
	return append(append(out, files...), manifest), nil
}

// token is what n's member entered with.
func (in *Input) token(n config.Node) string {
	return cmp.Or(in.EtcdEntry(n).Token, in.Certs.ClusterID())
}

// etcdKeys are copies of what the member of n proves itself with, and checks others by, for the user that it runs as.
func (in *Input) etcdKeys(n config.Node, user node.Account) []node.Resource {
	leaves := in.Certs.NodeLeaves(n.Name)
	out := []node.Resource{textFile(layout.EtcdKeys+"/ca.crt", 0o644, in.Certs.TrustBundle(pki.EtcdCA))}
	out = append(out, in.pairFiles(layout.EtcdKeys+"/server", pki.EtcdCA, leaves[pki.EtcdServer])...)
	out = append(out, in.pairFiles(layout.EtcdKeys+"/peer", pki.EtcdCA, leaves[pki.EtcdPeer])...)
	for i := range out {
		out[i] = owned(out[i], user)
	}
	return out
}

// owned is r, a file or directory, as the user's.
func owned(r node.Resource, user node.Account) node.Resource {
	if r.Dir != nil {
		r.Dir.User, r.Dir.Group = user.User, user.Group
	} else {
		r.File.User, r.File.Group = user.User, user.Group
	}
	return r
}

func (in *Input) etcdCommand(n config.Node) []string {
	membership, state := in.EtcdEntry(n), "new"
	if membership.Existing {
		state = "existing"
	}
	certs := layout.EtcdPKI + "/" // in the container
	clients := "https://" + layout.Loopback(layout.EtcdClientPort) + "," + httpsURL(n.Address, layout.EtcdClientPort)
	if n.Address.Is6() { // kubeadm's API server connects there, until a takeover has replaced it
		clients += "," + httpsURL(netip.IPv6Loopback(), layout.EtcdClientPort)
	}
	return []string{
		"etcd",
		"--name=" + n.Name,
		"--data-dir=" + layout.Etcd,
		"--listen-client-urls=" + clients,
		"--advertise-client-urls=" + httpsURL(n.Address, layout.EtcdClientPort),
		"--listen-peer-urls=" + PeerURL(n),
		"--initial-advertise-peer-urls=" + PeerURL(n),
		"--initial-cluster=" + membership.Initial,
		"--initial-cluster-state=" + state,
		"--initial-cluster-token=" + in.token(n),
		"--client-cert-auth=true",
		"--trusted-ca-file=" + certs + "ca.crt",
		"--cert-file=" + certs + "server.crt",
		"--key-file=" + certs + "server.key",
		"--peer-client-cert-auth=true",
		"--peer-trusted-ca-file=" + certs + "ca.crt",
		"--peer-cert-file=" + certs + "peer.crt",
		"--peer-key-file=" + certs + "peer.key",
		fmt.Sprintf("--listen-metrics-urls=http://127.0.0.1:%d", layout.EtcdMetricsPort),
		"--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true",
		fmt.Sprintf("--quota-backend-bytes=%d", in.Cluster.Etcd.QuotaBytes),
		// API servers compact every five minutes what is older than that. This is for when they do not: it lets them come first.
		"--auto-compaction-mode=periodic",
		"--auto-compaction-retention=1h",
		"--snapshot-count=10000",
		"--watch-progress-notify-interval=5s",
		// Half as many messages as usual between members at rest. They elect a new leader as soon as before, after a second without any.
		"--heartbeat-interval=200",
		"--tls-min-version=TLS1.2",
	}
}

func httpsURL(a netip.Addr, port uint16) string {
	return "https://" + netip.AddrPortFrom(a, port).String()
}

// EtcdMarkFile returns the marker file inside etcd's data directory for the member with the given cluster token and name.
// etcd starts only if that file exists. Otherwise a member whose disk is not mounted would start an empty cluster, or
// vote without its log.
func EtcdMarkFile(token, name string) *node.File {
	sum := sha256.Sum256([]byte(token + "/" + name))
	return &node.File{
		Path: layout.EtcdMark + hex.EncodeToString(sum[:8]), Mode: 0o600,
		Content: fmt.Appendf(nil, "This is the data of etcd member %s, which entered with the token %s. etcd does not start without this file.\n", name, token),
		Once:    "etcd's data is missing: is the disk mounted that belongs at " + layout.Etcd + "?",
	}
}

// markVariable gives distro/etcd the path of the mark, which it checks each time its container starts.
const markVariable = "SLIPWAY_ETCD_MARK"

// markLink returns the link by which etcd's pod mounts mark. The kubelet checks a hostPath only when the pod starts.
// When a container restarts, containerd makes a directory in place of a missing source, but fails at a dangling link.
func markLink(mark *node.File) *node.File {
	return &node.File{Path: layout.EtcdMarkLink + strings.TrimPrefix(mark.Path, layout.EtcdMark), Link: mark.Path}
}
