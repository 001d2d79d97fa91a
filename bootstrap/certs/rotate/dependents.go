package rotate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/pki"
)

// Dependent is something that still uses an old key in the phase [pki.Issuing].
type Dependent struct {
	What   string `json:"what"` // such as "Secret monitoring/etcd-client"
	Why    string `json:"why"`
	Remedy string `json:"remedy"`
	// Breaks is set if it stops working when the old keys go. Otherwise it only keeps trusting the old Kubernetes CA.
	Breaks bool `json:"breaks"`
}

// String returns one sentence with the remedy.
func (d Dependent) String() string {
	return sanitize.Line(d.What+" "+d.Why) + ": " + sanitize.Remedy(d.Remedy)
}

// Dependents lists what still uses old keys. Those that would break come first.
type Dependents []Dependent

// Err returns an [ErrDependents] that names those which would break, or nil if there are none.
func (all Dependents) Err() error {
	var lines []string
	for _, d := range all {
		if d.Breaks {
			lines = append(lines, d.String())
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return exit.Errorf(exit.Failed, "%w:\n  %s", ErrDependents, strings.Join(sanitize.Lines(lines, 10), "\n  ")).
		WithRemedy("repair these, and run the command again. With `--accept broken-workloads`, they stop working")
}

// FindDependents returns the unfinished rotation, and what in the cluster still uses its old keys. It cannot
// see credentials outside the cluster. It changes nothing, and finds nothing before the phase [pki.Issuing]. via needs no
// connections, and gets none.
func FindDependents(ctx context.Context, via *reach.Reach) (pki.Rotation, Dependents, error) {
	via = via.Fork(via.Sink)
	defer via.Disconnect()
	if err := reach.RequireCluster(ctx, via); err != nil {
		return pki.Rotation{}, nil, err
	}
	r := via.Certs.Rotation()
	if r.Phase != pki.Issuing {
		return r, nil, nil
	}
	via.Declare(via.Cluster.Nodes)
	if err := reach.AndGatherFacts(ctx, via, via.Machines); err != nil {
		return r, nil, err
	}
	found, err := findDependents(ctx, via)
	return r, found, err
}

// findDependents is [FindDependents] for a reach that is connected to the machines that answer.
func findDependents(ctx context.Context, via *reach.Reach) (found Dependents, _ error) {
	client := via.API()
	old := newOldKeys(via.Certs)
	for _, find := range []func() (Dependents, error){
		func() (Dependents, error) { return findNodes(ctx, via) },
		func() (Dependents, error) { return findPods(ctx, via, client) },
		func() (Dependents, error) { return findPluginTokens(ctx, via) },
		func() (Dependents, error) {
			return old.findInObjects(ctx, client, event.On(via.Sink, "", "dependents"))
		},
	} {
		more, err := find()
		if err != nil {
			return nil, fmt.Errorf("look for users of the old keys: %w", err)
		}
		found = append(found, more...)
	}
	harmless := func(d Dependent) bool { return !d.Breaks }
	return slices.Concat(slices.DeleteFunc(slices.Clone(found), harmless),
		slices.DeleteFunc(found, func(d Dependent) bool { return d.Breaks })), nil
}

// findNodes returns the nodes that cannot be given the new keys, or whose pods cannot be looked at.
func findNodes(ctx context.Context, via *reach.Reach) (Dependents, error) {
	if via.Certs.OldPublicKey(pki.KeyKubernetesCA) == nil && via.Certs.OldPublicKey(pki.KeyServiceAccount) == nil {
		return nil, nil
	}
	found, err := findUnmanagedNodes(ctx, via)
	for _, n := range via.Cluster.Nodes {
		if !slices.ContainsFunc(via.Machines, func(m *reach.Machine) bool { return m.Node.Name == n.Name && m.Host != nil && !m.Skipped() }) {
			found = append(found, Dependent{"node " + n.Name, "does not answer, and may have only the old keys",
				"once it is back, run `slipway apply`", true})
		}
	}
	return found, err
}

// findUnmanagedNodes returns the Nodes that the cluster file does not declare. Only SSH can give them new keys safely.
func findUnmanagedNodes(ctx context.Context, via *reach.Reach) (found Dependents, _ error) {
	names, err := via.API().NodeNames(ctx)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !via.Cluster.Declares(name) {
			found = append(found, Dependent{"node " + name, "is not in the cluster file, and does not get the new keys",
				"add it to the file, as `slipway export` shows it, and apply", true})
		}
	}
	return found, err
}

// findPods returns the pods that have old tokens, and for each namespace how many have read only the old CA.
func findPods(ctx context.Context, via *reach.Reach, client *kube.Client) (found Dependents, _ error) {
	if via.Certs.OldPublicKey(pki.KeyServiceAccount) != nil {
		stale, err := findPodsWithOldTokens(ctx, via, runningPods(via))
		if err != nil {
			return nil, err
		}
		for _, pod := range slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(stale))...))) {
			namespace, name, _ := strings.Cut(pod, "/")
			found = append(found, Dependent{"pod " + pod, "has a token of the old key", "`kubectl -n " + namespace + " delete pod " + name + "`", true})
		}
	}
	if via.Certs.OldPublicKey(pki.KeyKubernetesCA) == nil {
		return found, nil
	}
	counts := map[string]int{}
	err := client.EachPod(ctx, metav1.NamespaceAll, metav1.ListOptions{}, func(p *corev1.Pod) {
		if p.Status.Phase == corev1.PodRunning && !layout.IsOwnNamespace(p.Namespace) && mountsToken(p) {
			counts[p.Namespace]++
		}
	})
	for _, namespace := range slices.Sorted(maps.Keys(counts)) {
		found = append(found, Dependent{
			"namespace " + namespace, fmt.Sprintf("has pods (%d) that may trust the old CA until they restart", counts[namespace]),
			"after the last phase, `kubectl -n " + namespace + " rollout restart deployment,statefulset,daemonset`", false,
		})
	}
	return found, err
}

func mountsToken(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Projected != nil && slices.ContainsFunc(v.Projected.Sources,
			func(s corev1.VolumeProjection) bool { return s.ServiceAccountToken != nil })
	})
}

// oldKeys recognises what the outgoing keys of a rotation have signed.
type oldKeys struct {
	cas     []*x509.Certificate
	changes []caChange
	tokenID string // "" unless the service account key rotates
}

// caChange has the old and the new certificates of one CA. There is no old one unless it rotates.
type caChange struct {
	name         string
	old, current []*x509.Certificate
}

func newOldKeys(keys *pki.Set) oldKeys {
	old := oldKeys{tokenID: keyID(keys.OldPublicKey(pki.KeyServiceAccount))}
	for _, a := range pki.Authorities() {
		c := caChange{a.Name, pki.FindCertificates(keys.OldPublicKey(a.Key())), pki.FindCertificates(keys.CA(a.Name).Cert)}
		old.cas, old.changes = append(old.cas, c.old...), append(old.changes, c)
	}
	return old
}

// judge returns how the contents of an object depend on the old keys; why is "" if they do not.
func (old oldKeys) judge(contents ...[]byte) (why string, breaks bool) {
	var certs []*x509.Certificate
	for _, text := range contents {
		if hasToken(text, old.tokenID) {
			return "holds a token of the old key", true
		}
		certs = append(certs, pki.FindCertificates(text)...)
	}
	for _, cert := range certs {
		signed := slices.ContainsFunc(old.cas, func(ca *x509.Certificate) bool { return cert.CheckSignatureFrom(ca) == nil })
		if signed && !cert.IsCA && time.Now().Before(cert.NotAfter) {
			return fmt.Sprintf("holds a certificate of an old CA for %q", cert.Subject.CommonName), true
		}
	}
	has := func(cas []*x509.Certificate) bool {
		return slices.ContainsFunc(certs, func(cert *x509.Certificate) bool { return pki.SharesKey(cert, cas) })
	}
	for _, c := range old.changes {
		if !has(c.old) || has(c.current) { // Kubernetes updates the objects that have both
			continue
		}
		why = "trusts only the old " + c.name + " CA"
		if c.name != pki.KubernetesCA { // only that one is cross-signed
			return why, true
		}
	}
	return why, false
}

// findInObjects returns the Secrets, ConfigMaps, webhooks and aggregated API servers that use old keys.
func (old oldKeys) findInObjects(ctx context.Context, client *kube.Client, sink event.Sink) (found Dependents, _ error) {
	if len(old.cas) == 0 && old.tokenID == "" {
		return nil, nil
	}
	count := event.Counter(sink, "objects", 0)
	add := func(what, remedy string, contents ...[]byte) {
		count()
		if why, breaks := old.judge(contents...); why != "" {
			found = append(found, Dependent{what, why, remedy, breaks})
		}
	}
	const replace = "issue it again, or delete it"
	if err := client.EachSecret(ctx, func(s *corev1.Secret) error {
		remedy := replace
		if s.Type == corev1.SecretTypeServiceAccountToken {
			remedy = fmt.Sprintf("`kubectl -n %s patch secret %s -p '%s'`, and hand out the new token",
				s.Namespace, s.Name, `{"data":{"token":null}}`)
		}
		add("Secret "+s.Namespace+"/"+s.Name, remedy, slices.Collect(maps.Values(s.Data))...)
		return nil
	}); err != nil {
		return nil, err
	}
	if err := client.EachConfigMap(ctx, func(cm *corev1.ConfigMap) error {
		contents := slices.Collect(maps.Values(cm.BinaryData))
		for _, text := range cm.Data {
			contents = append(contents, []byte(text))
		}
		if cm.Name != kube.RootCAConfigMap {
			add("ConfigMap "+cm.Namespace+"/"+cm.Name, replace, contents...)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	bundles, err := client.CABundles(ctx)
	for _, name := range slices.Sorted(maps.Keys(bundles)) {
		add(name, "give its server a new certificate, and replace its caBundle", bundles[name])
	}
	return found, err
}

// keyID returns the ID by which tokens name the key that has signed them. public is PEM.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/serviceaccount/jwt.go
func keyID(public []byte) string {
	block, _ := pem.Decode(public)
	if block == nil {
		return ""
	}
	sum := sha256.Sum256(block.Bytes)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// tokenHeader matches the first part of a JSON Web Token, with the dot after it.
const tokenHeader = `eyJ[A-Za-z0-9_-]{20,200}\.`

var anyTokenHeader = regexp.MustCompile(tokenHeader)

// hasToken reports whether text holds a token that the key with that ID has signed.
func hasToken(text []byte, id string) bool {
	return id != "" && slices.ContainsFunc(anyTokenHeader.FindAll(text, -1), func(encoded []byte) bool {
		var header struct {
			KeyID string `json:"kid"`
		}
		decoded, err := base64.RawURLEncoding.AppendDecode(nil, bytes.TrimSuffix(encoded, []byte(".")))
		return err == nil && json.Unmarshal(decoded, &header) == nil && header.KeyID == id
	})
}

// tokenSearch says where a machine has tokens.
type tokenSearch struct {
	dir     string
	within  string // shell pattern for the files and folders in dir
	pattern string // for grep
}

var (
	projectedTokens = tokenSearch{layout.Kubelet + "/pods", "*/volumes/kubernetes.io~projected", "^" + tokenHeader}
	pluginTokens    = tokenSearch{layout.PodNetworks, "*", tokenHeader}
)

// find returns the sorted paths, relative to s.dir, of the files on m that have a token of the key with that ID. It reads
// only the headers of tokens, which are not secret.
func (s tokenSearch) find(ctx context.Context, m *reach.Machine, id string) (paths []string, _ error) {
	// A pod may end while grep runs, so its status says nothing.
	const script = `command -v grep >/dev/null || exit; cd "$1" 2>/dev/null || exit 0; grep -rsaoHE "$2" -- $3; true`
	var found host.LimitedBuffer
	err := m.Host.Run(ctx, host.Command{Args: []string{"sh", "-c", script, "slipway-tokens", s.dir, s.pattern, s.within}, Stdout: &found, Root: true})
	for line := range bytes.Lines(found.Bytes()) {
		if path, header, _ := bytes.Cut(line, []byte(":")); hasToken(header, id) {
			paths = append(paths, string(path))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(paths))), err
}

// findPluginTokens returns the files of CNI plugins that have a token of the old key. Multus and others copy their pod's
// token to the machine, and need it for every pod that starts there.
func findPluginTokens(ctx context.Context, via *reach.Reach) (found Dependents, _ error) {
	id := keyID(via.Certs.OldPublicKey(pki.KeyServiceAccount))
	if id == "" {
		return nil, nil
	}
	var mu sync.Mutex
	nodes := map[string][]string{} // by path
	err := reach.ForEach(runningPods(via), func(m *reach.Machine) error {
		paths, err := pluginTokens.find(ctx, m, id)
		mu.Lock()
		defer mu.Unlock()
		for _, path := range paths {
			nodes[path] = append(nodes[path], m.Node.Name)
		}
		return err
	})
	for _, path := range slices.Sorted(maps.Keys(nodes)) {
		on := sanitize.JoinWithAnd(sanitize.Abbreviate(slices.Sorted(slices.Values(nodes[path])), 3))
		found = append(found, Dependent{layout.PodNetworks + "/" + path + " on " + on, "has a token of the old key, so no pod could start",
			"restart the DaemonSet of that CNI plugin, such as Multus. If it is uninstalled, delete the file", true})
	}
	return found, err
}

// findPodsWithOldTokens returns the running pods on machines that have a token of the old service account key, as
// "namespace/name", by node.
func findPodsWithOldTokens(ctx context.Context, via *reach.Reach, machines []*reach.Machine) (map[string][]string, error) {
	var mu sync.Mutex
	id, uids := keyID(via.Certs.OldPublicKey(pki.KeyServiceAccount)), map[types.UID]bool{}
	if err := reach.ForEach(machines, func(m *reach.Machine) error {
		paths, err := projectedTokens.find(ctx, m, id)
		mu.Lock()
		defer mu.Unlock()
		for _, path := range paths {
			uid, _, _ := strings.Cut(path, "/")
			uids[types.UID(uid)] = true
		}
		return err
	}); err != nil || len(uids) == 0 {
		return nil, err
	}
	pods, on := map[string][]string{}, metav1.ListOptions{}
	if len(machines) == 1 { // a tenth of all machines may poll at once
		on.FieldSelector = "spec.nodeName=" + machines[0].Node.Name
	}
	return pods, via.API().EachPod(ctx, metav1.NamespaceAll, on, func(p *corev1.Pod) {
		if uids[p.UID] && p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
			pods[p.Spec.NodeName] = append(pods[p.Spec.NodeName], p.Namespace+"/"+p.Name)
		}
	})
}

// runningPods returns the connected machines that run pods of the cluster.
func runningPods(via *reach.Reach) []*reach.Machine {
	return slices.DeleteFunc(via.WithRole(config.ControlPlane, config.Worker),
		func(m *reach.Machine) bool { return m.Host == nil || m.Skipped() })
}

// refreshTimeout is how long a restarted kubelet may take to replace the tokens of its pods.
const refreshTimeout = 90 * time.Second

// refreshTokens restarts the kubelets whose pods have tokens of the old key, a tenth of all at a time. A kubelet keeps
// tokens only in memory, so it asks for new ones. Its pods keep running. A pod that keeps its token is a warning.
// Without the restart, the last phase would wait most of an hour for the tokens.
func refreshTokens(ctx context.Context, via *reach.Reach) error {
	all := runningPods(via)
	stale, err := findPodsWithOldTokens(ctx, via, all)
	if err != nil {
		return err
	}
	size := max(1, len(all)/10)
	for batch := range slices.Chunk(slices.DeleteFunc(all, func(m *reach.Machine) bool { return stale[m.Node.Name] == nil }), size) {
		if err := via.RunParallelStage("tokens", batch, func(m *reach.Machine, sink event.Sink) error {
			return refreshTokensOn(ctx, via, m, sink)
		}); err != nil {
			return err
		}
	}
	return nil
}

func refreshTokensOn(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) error {
	check := func(ctx context.Context) error {
		stale, err := findPodsWithOldTokens(ctx, via, []*reach.Machine{m})
		if pods := stale[m.Node.Name]; err == nil && len(pods) > 0 {
			err = fmt.Errorf("%d pods have old tokens, such as %s", len(pods), pods[0])
		}
		return err
	}
	if check(ctx) == nil { // the rollout has restarted it a moment ago
		return nil
	}
	restart := func(ctx context.Context) error {
		sink.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: string(node.KubeletUnitID), Message: "restart: its pods need new tokens"})
		if err := agent.Do(ctx, m.Agent, call.RestartKubelet, call.None{}); err != nil {
			return err
		}
		within, cancel := context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
		if err := wait.Wait(within, sink, wait.Condition{Name: "its pods have new tokens", Node: m.Node.Name, Test: check}); err != nil {
			event.Warn(sink, err.Error())
		}
		return ctx.Err()
	}
	// A thief could make each gate last until its timeout, while the old key is still valid.
	d := &disruption.Disruption{Via: via, Machine: m, Stops: disruption.Kubelet, NoGate: via.Force, Do: restart}
	return d.Run(ctx, sink)
}
