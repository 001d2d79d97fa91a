// Package proxyrules makes kube-proxy write its rules again after another program has removed them.
//
// kube-proxy writes only what has changed in the API, and offers no way to ask for more. It writes all rules when it
// starts, after a failure, and at long intervals. So this package runs in its process, and starts it again.
package proxyrules

import (
	"context"
	"fmt"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/component-base/metrics/legacyregistry"
	"k8s.io/klog/v2"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/distro/kube/repair"
)

const (
	// syncedMetric has a value for an IP family once kube-proxy has written that family's rules.
	syncedMetric = "kubeproxy_sync_proxy_rules_last_timestamp_seconds"
	syncedPoll   = 500 * time.Millisecond
)

// Keep waits until kube-proxy has written its rules for IPv4. From then on, it restarts the process when some are gone.
// configFile returns the value of --config. Keep logs its failures, because kube-proxy works without it.
func Keep(ctx context.Context, configFile func() string) {
	err := wait.PollUntilContextCancel(ctx, syncedPoll, false, hasSynced)
	if err == nil {
		err = keep(ctx, configFile(), repair.Restart)
	}
	if err != nil {
		klog.Errorf("rules that another program removes will not be put back: %v", err)
	}
}

func keep(ctx context.Context, configFile string, restart func(ctx context.Context, why string) error) error {
	text, err := os.ReadFile(configFile)
	if err != nil {
		return fmt.Errorf("read the file of --config: %w", err)
	}
	var config struct{ Mode string }
	if err := yaml.Unmarshal(text, &config); err != nil {
		return fmt.Errorf("%s: %w", configFile, err)
	}
	return repair.Keep(ctx, func(ctx context.Context) error {
		missing, err := repair.Missing(required(config.Mode)...)
		if len(missing) == 0 {
			return err
		}
		return restart(ctx, fmt.Sprintf("another program has removed the rules in %s", missing[0]))
	})
}

func hasSynced(context.Context) (bool, error) {
	families, err := legacyregistry.DefaultGatherer.Gather()
	for _, family := range families {
		if family.GetName() != syncedMetric {
			continue
		}
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() {
				if label.GetValue() == "IPv4" && metric.GetGauge().GetValue() > 0 {
					return true, nil
				}
			}
		}
	}
	return false, err
}

// required returns rules that kube-proxy has in a mode, whichever Services there are.
func required(mode string) (rules []repair.Rule) {
	if mode == "nftables" {
		for _, chain := range []string{"nat-prerouting", "nat-output", "nat-postrouting", "services", "masquerading"} {
			rules = append(rules, repair.Rule{Table: "kube-proxy", Chain: chain})
		}
		return rules
	}
	return []repair.Rule{ // iptables and ipvs
		{Table: "nat", Chain: "PREROUTING", Mentions: "KUBE-SERVICES"},
		{Table: "nat", Chain: "OUTPUT", Mentions: "KUBE-SERVICES"},
		{Table: "nat", Chain: "POSTROUTING", Mentions: "KUBE-POSTROUTING"},
		{Table: "nat", Chain: "KUBE-SERVICES"},
		{Table: "nat", Chain: "KUBE-POSTROUTING"},
		{Table: "filter", Chain: "FORWARD", Mentions: "KUBE-FORWARD"},
		{Table: "filter", Chain: "KUBE-FORWARD"},
	}
}
