package firewall

import (
	"context"
	"maps"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/machine"
)

// listing is the output of firewall-cmd --list-all-…: the values of each setting, by zone or policy.
type listing map[string]map[string][]string

const richRules = "rich rules"

// readFirewalld returns the permanent and the runtime configuration that the --list-all-… options print. runtime is nil
// if firewalld does not run. Zones and policies share one name space.
func readFirewalld(ctx context.Context, options ...string) (permanent, runtime listing, err error) {
	var g errgroup.Group
	var mu sync.Mutex
	list := func(into listing, command ...string) {
		g.Go(func() error {
			defer exit.OnPanic()
			text, err := machine.Output(ctx, nil, command...)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(into, parseListing(text))
			return err
		})
	}
	if permanent = (listing{}); firewalldRuns(ctx) {
		runtime = listing{}
	}
	for _, option := range options {
		if runtime == nil {
			list(permanent, "firewall-offline-cmd", option)
			continue
		}
		list(permanent, "firewall-cmd", "--permanent", option)
		list(runtime, "firewall-cmd", option)
	}
	return permanent, runtime, g.Wait()
}

func parseListing(text string) listing {
	all, settings := listing{}, map[string][]string{}
	for line := range strings.Lines(text) {
		trimmed := strings.TrimSpace(line)
		switch key, values, _ := strings.Cut(trimmed, ":"); {
		case trimmed == "":
		case strings.HasPrefix(trimmed, "rule "):
			settings[richRules] = append(settings[richRules], trimmed)
		case line[0] == ' ':
			settings[key] = strings.Fields(values)
		default: // "public (active)"
			settings = map[string][]string{}
			all[strings.Fields(trimmed)[0]] = settings
		}
	}
	return all
}
