package apply

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// TestGuardData: no member is replaced, and no cluster begun, because a disk is not mounted.
func TestGuardData(t *testing.T) {
	const here, gone, none, other = node.EtcdDataPresent, node.EtcdDataMissing, node.NoEtcdData, node.EtcdDataForeign
	for name, test := range map[string]struct {
		data         [3]node.EtcdDataState
		lost         []string
		serves       bool
		unbound      bool
		what, remedy string // parts of the refusal; "" for none
	}{
		"all have theirs":              {data: [3]node.EtcdDataState{here, here, here}},
		"an install that was cut off":  {data: [3]node.EtcdDataState{none, none, none}},
		"moved aside by Slipway":       {data: [3]node.EtcdDataState{here, here, node.EtcdDataAside}},
		"one is missing":               {data: [3]node.EtcdDataState{here, gone, here}, what: "cp-2: its etcd data is missing: is the disk mounted?", remedy: "--data-lost cp-2"},
		"one is lost":                  {data: [3]node.EtcdDataState{here, gone, here}, lost: []string{"cp-2"}},
		"it is only not bound":         {data: [3]node.EtcdDataState{gone, gone, gone}, unbound: true, lost: []string{"cp-1"}, what: "cp-1: its etcd data is in its data directory", remedy: "enable --now kubelet"},
		"one has another's":            {data: [3]node.EtcdDataState{here, other, here}, what: "cp-2: the etcd data on it belongs to another", remedy: "--data-lost cp-2"},
		"whose own is lost":            {data: [3]node.EtcdDataState{here, other, here}, lost: []string{"cp-2"}},
		"all have another's":           {data: [3]node.EtcdDataState{other, other, other}, what: "belongs to another member, or to a restore", remedy: "finish the restore"},
		"another is lost":              {data: [3]node.EtcdDataState{here, gone, here}, lost: []string{"cp-1"}, what: "cp-1: its etcd data is not missing", remedy: "leave --data-lost cp-1 out"},
		"a majority is missing":        {data: [3]node.EtcdDataState{gone, gone, here}, what: "cp-1 and cp-2: the etcd data is missing, and cp-3 alone", remedy: "slipway etcd recover -f cluster.hcl --data-lost cp-1,cp-2"},
		"a majority is lost":           {data: [3]node.EtcdDataState{gone, gone, here}, lost: []string{"cp-1", "cp-2"}, what: "cp-1 and cp-2: the etcd data is missing", remedy: "slipway etcd recover"},
		"missing after a recovery":     {data: [3]node.EtcdDataState{gone, gone, here}, serves: true, lost: []string{"cp-1"}, what: "cp-2: its etcd data is missing", remedy: "--data-lost cp-2"},
		"lost after a recovery":        {data: [3]node.EtcdDataState{gone, gone, here}, serves: true, lost: []string{"cp-1", "cp-2"}},
		"all are missing":              {data: [3]node.EtcdDataState{gone, gone, gone}, lost: []string{"cp-1", "cp-2", "cp-3"}, what: "no other control plane has any", remedy: "slipway restore"},
		"one is missing, others began": {data: [3]node.EtcdDataState{gone, none, none}, what: "no other control plane has any", remedy: "mount the disk"},
	} {
		t.Run(name, func(t *testing.T) {
			r := fleettest.New(t)
			r.Machines = nil
			for i, data := range test.data {
				n := "cp-" + string(rune('1'+i))
				r.Machines = append(r.Machines, &fleet.Machine{Node: fleettest.NewNode(n, config.ControlPlane, "10.0.0.1"+string(rune('1'+i))), Facts: node.Facts{Cluster: r.Certs.ClusterID(), EtcdData: data, Layout: node.Layout{EtcdUnbound: test.unbound}}})
			}
			err := guardData(r, test.lost, !test.serves)
			if test.what == "" && err != nil || test.what != "" && (!errors.Is(err, fleet.ErrUnfit) || !strings.Contains(err.Error(), test.what) || !strings.Contains(exit.Remedy(err), test.remedy)) {
				t.Errorf("%v", err)
			}
		})
	}
}

// TestGuardEmpty: a cluster that ran is not made anew, with nothing in it, because its machines were.
func TestGuardEmpty(t *testing.T) {
	r := fleettest.New(t)
	m := &fleet.Machine{Node: fleettest.NewNode("cp-1", config.ControlPlane, "10.0.0.11")}
	r.Machines = []*fleet.Machine{m}
	if err := guardEmpty(r, false); err != nil {
		t.Errorf("a first install: %v", err)
	}
	if err := r.Dir.Put(journal.ServedFile, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := guardEmpty(r, false); err == nil || !strings.Contains(err.Error(), "cp-1: nothing of this cluster is left") {
		t.Errorf("an empty cluster takes the place of one that ran: %v", err)
	}
	m.Facts.Cluster = r.Certs.ClusterID()
	if err := guardEmpty(r, false); err != nil {
		t.Errorf("a cluster that is there: %v", err)
	}
}
