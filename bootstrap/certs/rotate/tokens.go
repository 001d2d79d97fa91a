package rotate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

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

// findOldTokens returns the UIDs of the pods on m that have a projected token of the key with that ID. It reads only the
// headers of tokens, which are not secret.
func findOldTokens(ctx context.Context, m *fleet.Machine, id string) (map[types.UID]bool, error) {
	// A pod may end while grep runs, so its status says nothing.
	const script = `command -v grep >/dev/null || exit; cd "$1" 2>/dev/null || exit 0; ` +
		`grep -rsaoHE "^$2" -- */volumes/kubernetes.io~projected; true`
	var found host.LimitedBuffer
	err := m.Host.Run(ctx, host.Command{
		Args: []string{"sh", "-c", script, "slipway-tokens", layout.Kubelet + "/pods", tokenHeader}, Stdout: &found, Root: true,
	})
	pods := map[types.UID]bool{}
	for line := range bytes.Lines(found.Bytes()) {
		if uid, rest, _ := bytes.Cut(line, []byte("/")); hasToken(rest, id) {
			pods[types.UID(uid)] = true
		}
	}
	return pods, err
}

// findPodsWithOldTokens returns the running pods on machines that have a token of the old service account key, as
// "namespace/name", by node.
func findPodsWithOldTokens(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) (map[string][]string, error) {
	var mu sync.Mutex
	id, uids := keyID(f.Certs.OldPublicKey(pki.KeyServiceAccount)), map[types.UID]bool{}
	if err := fleet.ForEach(machines, func(m *fleet.Machine) error {
		found, err := findOldTokens(ctx, m, id)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(uids, found)
		return err
	}); err != nil || len(uids) == 0 {
		return nil, err
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	pods, on := map[string][]string{}, ""
	if len(machines) == 1 { // a tenth of all machines may poll at once
		on = machines[0].Node.Name
	}
	return pods, client.EachPod(ctx, on, func(p *corev1.Pod) error {
		if uids[p.UID] && p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
			pods[p.Spec.NodeName] = append(pods[p.Spec.NodeName], p.Namespace+"/"+p.Name)
		}
		return nil
	})
}

// runningPods returns the connected machines that run pods of the cluster.
func runningPods(f *fleet.Fleet) []*fleet.Machine {
	return slices.DeleteFunc(f.WithRole(config.ControlPlane, config.Worker),
		func(m *fleet.Machine) bool { return m.Host == nil || m.Skipped() })
}

// refreshTimeout is how long a restarted kubelet may take to replace the tokens of its pods.
const refreshTimeout = 90 * time.Second

// refreshTokens restarts the kubelets whose pods have tokens of the old key, a tenth of all at a time. A kubelet keeps
// tokens only in memory, so it asks for new ones. Its pods keep running. A pod that keeps its token is a warning.
func refreshTokens(ctx context.Context, f *fleet.Fleet) error {
	all := runningPods(f)
	stale, err := findPodsWithOldTokens(ctx, f, all)
	if err != nil {
		return err
	}
	size := max(1, len(all)/10)
	for batch := range slices.Chunk(slices.DeleteFunc(all, func(m *fleet.Machine) bool { return stale[m.Node.Name] == nil }), size) {
		if err := f.RunParallelStage("tokens", batch, func(m *fleet.Machine, sink event.Sink) error {
			return refreshTokensOn(ctx, f, m, sink)
		}); err != nil {
			return err
		}
	}
	return nil
}

func refreshTokensOn(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	check := func(ctx context.Context) error {
		stale, err := findPodsWithOldTokens(ctx, f, []*fleet.Machine{m})
		if pods := stale[m.Node.Name]; err == nil && len(pods) > 0 {
			err = fmt.Errorf("%d pods have old tokens, such as %s", len(pods), pods[0])
		}
		return err
	}
	if check(ctx) == nil { // the rollout has restarted it a moment ago
		return nil
	}
	restart := func(ctx context.Context) error {
		sink.Emit(event.Event{Kind: event.Changed, Subject: string(node.KubeletUnitID), Message: "restart: its pods need new tokens"})
		if err := m.Agent.RestartKubelet(ctx); err != nil {
			return err
		}
		within, cancel := context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
		if err := wait.Wait(within, sink, wait.Condition{Name: "its pods have new tokens", Node: m.Node.Name, Test: check}); err != nil {
			fleet.Warn(sink, err.Error())
		}
		return ctx.Err()
	}
	// A thief could make each gate last until its timeout, while the old key is still valid.
	d := &disruption.Disruption{Fleet: f, Machine: m, Stops: disruption.Kubelet, NoGate: f.Force, Do: restart}
	return d.Run(ctx, sink)
}
