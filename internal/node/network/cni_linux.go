// Package network tests and changes the machine's networking: path MTU, pod connectivity, CNI configuration, conntrack
// entries and the virtual IP address.
package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	ourNetwork    = "10-slipway.conflist" // what the pod network's agent writes
	ourIPAMDir    = layout.PodAddresses
	otherIPAMDirs = "/var/lib/cni/networks" // the default of the host-local plugin
	inFlight      = 3 * time.Second         // a pod that is being given its address by the network before
	retiredHint   = ".replaced-by-slipway"
)

// Adopt renames all other CNI configurations, so that containerd uses Slipway's network for new pods. Running pods keep
// their addresses: it copies their allocations first, so that none is given out twice. It locks the machine, and is
// idempotent.
func Adopt(ctx context.Context, m machine.Machine) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	before, err := otherNetworks(m)
	if err != nil || len(before) == 0 {
		return err
	}
	if _, err := os.Stat(m.Path(layout.PodNetworks, ourNetwork)); err != nil {
		return fmt.Errorf("the pod network's agent has not configured this machine yet: %w", err)
	}
	copyAll := func() error {
		for _, name := range before {
			if err := copyAllocations(m, name); err != nil {
				return err
			}
		}
		return nil
	}
	if err := copyAll(); err != nil {
		return err
	}
	for path := range before {
		if err := durable.Rename(path, path+retiredHint); err != nil {
			return err
		}
		m.Emit(event.Event{Kind: event.Changed, Subject: "network", Message: filepath.Base(path) + " is no longer used"})
	}
	select { // let pods that started with the old configuration get their addresses
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(inFlight):
	}
	return copyAll()
}

// otherNetworks are the names of the networks that containerd would take before ours, by the file that says so.
func otherNetworks(m machine.Machine) (map[string]string, error) {
	list, err := os.ReadDir(m.Path(layout.PodNetworks))
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	out := map[string]string{}
	for _, e := range list {
		known := slices.Contains([]string{".conf", ".conflist", ".json"}, filepath.Ext(e.Name()))
		if !known || e.Name() == ourNetwork {
			continue
		}
		path := m.Path(layout.PodNetworks, e.Name())
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		var network struct {
			Name string `json:"name"`
		}
		if err := json.Unmarshal(text, &network); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		out[path] = network.Name
	}
	return out, nil
}

// copyAllocations copies the address allocations of the named network to Slipway's. Each is a file that is named after
// the address:
// https://github.com/containernetworking/plugins/blob/v1.9.1/plugins/ipam/host-local/backend/disk/backend.go
func copyAllocations(m machine.Machine, name string) error {
	if name == "" || strings.ContainsAny(name, "/") {
		return fmt.Errorf("a network is called %q", name)
	}
	list, err := os.ReadDir(m.Path(otherIPAMDirs, name))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	if err := os.MkdirAll(m.Path(ourIPAMDir), 0o755); err != nil {
		return err
	}
	for _, e := range list {
		if e.Name() == "lock" || e.IsDir() {
			continue
		}
		text, err := os.ReadFile(m.Path(otherIPAMDirs, name, e.Name()))
		if errors.Is(err, fs.ErrNotExist) { // its pod has ended meanwhile
			continue
		}
		if err != nil {
			return err
		}
		w, err := os.OpenFile(m.Path(ourIPAMDir, e.Name()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			return err
		}
		_, err = w.Write(text)
		if err := errors.Join(err, w.Close()); err != nil {
			return err
		}
	}
	return nil
}
