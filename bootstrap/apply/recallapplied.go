package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// recallApplied reads the version, address ranges and domain from the first control plane with complete manifests, and
// saves them if the state directory lacks them. It warns if no control plane has such manifests.
func recallApplied(ctx context.Context, f *fleet.Fleet) error {
	if found, err := f.Dir.Get(journal.AppliedFile, new(journal.Applied)); err != nil || found {
		return err
	}
	var reasons []string
	for _, m := range f.ControlPlanes() {
		if m.Host == nil {
			continue
		}
		files, err := fleet.ReadFiles(ctx, m,
			[]string{fleet.APIServerManifest, fleet.ControllerManifest, layout.Network, layout.KubeletConfig})
		if err != nil {
			return fleet.NodeError(m.Node.Name, err)
		}
		was, err := appliedFromManifests(files)
		if m.FromKubeadm {
			was.Plugin = journal.UnknownPlugin
		} else {
			was.Reserve = hasDefaultReservation(f.Cluster.Kubelet, m, files[layout.KubeletConfig])
		}
		if err == nil {
			return f.Dir.Put(journal.AppliedFile, was)
		}
		reasons = append(reasons, m.Node.Name+": "+err.Error())
	}
	f.Sink.Emit(event.Event{Kind: event.Warning,
		Message: "the version, ranges and domain that the cluster was made with are not known, " +
			"so a file that says others is not refused: " + strings.Join(reasons, "; ")})
	return nil
}

// hasDefaultReservation reports whether text, the configuration of m's kubelet, reserves what the default adds to k.
func hasDefaultReservation(k config.Kubelet, m *fleet.Machine, text []byte) bool {
	reserved := func(byDefault bool) any {
		k.Reserve = &byDefault
		return k.OverlayFor(m.Node, m.Facts.CPUs, m.Facts.MemoryBytes)["systemReserved"]
	}
	var live struct{ SystemReserved any }
	return yaml.Unmarshal(text, &live) == nil && reflect.DeepEqual(live.SystemReserved, reserved(true)) &&
		!reflect.DeepEqual(live.SystemReserved, reserved(false))
}

// appliedFromManifests returns the cluster's settings as the static pod manifests of a control plane have them.
func appliedFromManifests(files map[string][]byte) (journal.Applied, error) {
	api, err := fleet.ParseStaticPodContainer(files, fleet.APIServerManifest)
	if err != nil {
		return journal.Applied{}, err
	}
	controllers, err := fleet.ParseStaticPodContainer(files, fleet.ControllerManifest)
	if err != nil {
		return journal.Applied{}, err
	}
	_, version, _ := strings.Cut(api.Image, ":v")
	issuer := fleet.FlagValue(api, "--service-account-issuer")
	was := journal.Applied{
		Kubernetes: version, Pods: fleet.FlagValue(controllers, "--cluster-cidr"),
		Services: fleet.FlagValue(api, "--service-cluster-ip-range"),
		DNS:      strings.TrimPrefix(issuer, "https://kubernetes.default.svc."),

		DenyExternalIPs: strings.Contains(fleet.FlagValue(api, "--enable-admission-plugins"), components.DenyExternalIPsPlugin),
	}
	if fleet.FlagValue(controllers, "--allocate-node-cidrs") != "true" {
		was.Pods = cmp.Or(was.Pods, config.None)
	}
	if text, marked := files[layout.Network]; marked {
		var mark components.NetworkMark
		if err := json.Unmarshal(text, &mark); err != nil {
			return journal.Applied{}, fmt.Errorf("%s: %w", layout.Network, err)
		}
		was.Plugin, was.NoProxy = mark.Plugin, mark.NoProxy
	}
	if was.Kubernetes == "" || was.Pods == "" || was.Services == "" || was.DNS == "" {
		return journal.Applied{}, fmt.Errorf("%s and %s do not say all of it", fleet.APIServerManifest,
			fleet.ControllerManifest)
	}
	return was, nil
}
