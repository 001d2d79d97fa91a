package apply

import (
	"net/netip"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

func TestDefaultExternalIPs(t *testing.T) {
	for name, test := range map[string]struct {
		file     config.Network
		applied  *journal.Applied
		existing bool // the machines belong to the cluster
		deny     bool
	}{
		"new":                      {deny: true},
		"new, and allowed":         {file: config.Network{ExternalIPsSet: true}},
		"made by an older Slipway": {applied: &journal.Applied{}, existing: true},
		"older, and denied":        {file: config.Network{ExternalIPsSet: true, DenyExternalIPs: true}, applied: &journal.Applied{}, existing: true, deny: true},
		"made with the default":    {applied: &journal.Applied{DenyExternalIPs: true}, existing: true, deny: true},
		"denied, and now allowed":  {file: config.Network{ExternalIPsSet: true}, applied: &journal.Applied{DenyExternalIPs: true}, existing: true},
		"allowed by a colleague":   {file: config.Network{DenyExternalIPs: true}, applied: &journal.Applied{}, existing: true},
		"nothing is known":         {existing: true},
	} {
		r := newApply(t)
		r.fleet.Cluster.Network = test.file
		if test.existing {
			r.fleet.Machines[0].Facts.Cluster = r.fleet.Certs.ClusterID()
		}
		if test.applied != nil {
			if err := r.fleet.Dir.Put(journal.AppliedFile, test.applied); err != nil {
				t.Fatal(err)
			}
		}
		if err := setDefaults(r.fleet); err != nil || r.fleet.Cluster.Network.DenyExternalIPs != test.deny {
			t.Errorf("%s: denied: %t, error: %v", name, r.fleet.Cluster.Network.DenyExternalIPs, err)
		}
	}
}

func TestExternalIPWarnings(t *testing.T) {
	c := newApply(t).fleet.Cluster
	at := func(name string, a netip.Addr, ofNode bool) kube.ExternalIP {
		return kube.ExternalIP{Service: "shop/" + name, Address: a, Ports: []string{"22/TCP"}, OfNode: ofNode}
	}
	used := []kube.ExternalIP{
		at("declared", c.Workers()[0].Address, false), at("joined", netip.MustParseAddr("192.0.2.2"), true),
		at("dns", c.Network.Services.Addr().Next(), false), at("outside", netip.MustParseAddr("192.0.2.1"), false),
	}
	names := func() (all [][]string) {
		for _, w := range externalIPWarnings(c, used) {
			all = append(all, regexp.MustCompile(`shop/\w+`).FindAllString(w, -1))
		}
		return all
	}
	own := []string{"shop/declared", "shop/joined", "shop/dns"}
	if diff := cmp.Diff([][]string{own}, names()); diff != "" {
		t.Errorf("allowed: %s", diff)
	}
	c.Network.DenyExternalIPs = true
	if diff := cmp.Diff([][]string{own, {"shop/outside"}}, names()); diff != "" {
		t.Errorf("denied: %s", diff)
	}
}
