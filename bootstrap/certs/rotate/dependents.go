package rotate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/pki"
)

// Dependent is something that still uses an old key in the phase [pki.Issuing].
type Dependent struct {
	What   string `json:"what"` // such as "Secret monitoring/etcd-client"
	Why    string `json:"why"`
	Remedy string `json:"remedy"`
	// Breaks is set if it stops working when the old keys go. Otherwise it only keeps trusting an old CA.
	Breaks bool `json:"breaks"`
}

// String returns one sentence with the remedy.
func (d Dependent) String() string { return sanitize.Line(d.What + " " + d.Why + ": " + d.Remedy) }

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
		WithRemedy("repair these, and run the command again. With --force, they stop working")
}

// FindDependents returns the unfinished rotation, and what in the cluster still uses its old keys. It cannot
// see credentials outside the cluster. It changes nothing, and finds nothing before the phase [pki.Issuing]. f needs no
// connections, and gets none.
func FindDependents(ctx context.Context, f *fleet.Fleet) (pki.Rotation, Dependents, error) {
	f = f.Fork(f.Sink)
	defer f.Disconnect()
	if err := fleet.RequireCluster(ctx, f); err != nil {
		return pki.Rotation{}, nil, err
	}
	r := f.Certs.Rotation()
	if r.Phase != pki.Issuing {
		return r, nil, nil
	}
	f.Declare(f.Cluster.Nodes)
	if err := fleet.ReachAndGatherFacts(ctx, f, f.Machines); err != nil {
		return r, nil, err
	}
	found, err := findDependents(ctx, f)
	return r, found, err
}

// findDependents is [FindDependents] for a fleet that is connected to the machines that answer.
func findDependents(ctx context.Context, f *fleet.Fleet) (found Dependents, _ error) {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	old := newOldKeys(f.Certs)
	for _, find := range []func() (Dependents, error){
		func() (Dependents, error) { return findNodes(ctx, f) },
		func() (Dependents, error) { return findPods(ctx, f, client) },
		func() (Dependents, error) { return old.findInObjects(ctx, client) },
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
func findNodes(ctx context.Context, f *fleet.Fleet) (Dependents, error) {
	if f.Certs.OldPublicKey(pki.KeyKubernetesCA) == nil && f.Certs.OldPublicKey(pki.KeyServiceAccount) == nil {
		return nil, nil
	}
	found, err := findUnmanagedNodes(ctx, f)
	for _, n := range f.Cluster.Nodes {
		if !slices.ContainsFunc(f.Machines, func(m *fleet.Machine) bool { return m.Node.Name == n.Name && m.Host != nil && !m.Skipped() }) {
			found = append(found, Dependent{"node " + n.Name, "does not answer, and may have only the old keys",
				"once it is back, run slipway apply -f " + f.Cluster.File, true})
		}
	}
	return found, err
}

// findUnmanagedNodes returns the Nodes that the cluster file does not declare. Only SSH can give them new keys safely.
func findUnmanagedNodes(ctx context.Context, f *fleet.Fleet) (found Dependents, _ error) {
	names, err := fleet.ListNodeNames(ctx, f)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !f.Declares(name) {
			found = append(found, Dependent{"node " + name, "is not in the cluster file, and does not get the new keys",
				"add it to the file, as slipway export shows it, and apply", true})
		}
	}
	return found, err
}

// findPods returns the pods that have old tokens, and for each namespace how many have read only the old CA.
func findPods(ctx context.Context, f *fleet.Fleet, client *kube.Client) (found Dependents, _ error) {
	if f.Certs.OldPublicKey(pki.KeyServiceAccount) != nil {
		stale, err := findPodsWithOldTokens(ctx, f, runningPods(f))
		if err != nil {
			return nil, err
		}
		for _, pod := range slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(stale))...))) {
			namespace, name, _ := strings.Cut(pod, "/")
			found = append(found, Dependent{"pod " + pod, "has a token of the old key", "kubectl -n " + namespace + " delete pod " + name, true})
		}
	}
	if f.Certs.OldPublicKey(pki.KeyKubernetesCA) == nil {
		return found, nil
	}
	counts := map[string]int{}
	err := client.EachPod(ctx, "", func(p *corev1.Pod) error {
		if p.Status.Phase == corev1.PodRunning && !layout.IsOwnNamespace(p.Namespace) && mountsToken(p) {
			counts[p.Namespace]++
		}
		return nil
	})
	for _, namespace := range slices.Sorted(maps.Keys(counts)) {
		found = append(found, Dependent{
			"namespace " + namespace, fmt.Sprintf("has pods (%d) that may trust the old CA until they restart", counts[namespace]),
			"after the last phase, kubectl -n " + namespace + " rollout restart deployment,statefulset,daemonset", false,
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
