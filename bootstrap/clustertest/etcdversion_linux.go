package clustertest

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// This file models https://github.com/etcd-io/etcd/blob/v3.7.5/server/etcdserver/version/monitor.go. Minor versions of
// etcd have one digit, and are compared as text.

func (m *machine) etcdMinor() string { return kubeversion.MinorOf(m.programs["etcd"].version) }

// agreeOnFormat gives c the format of its oldest member, or that of its downgrade. The leader does that only while all answer.
func (w *World) agreeOnFormat(c *cluster) {
	var minors []string
	for _, m := range w.machines {
		if e := w.memberOn(m); e != nil && w.clusters[m.data.token] == c && w.runs(c, *e) {
			minors = append(minors, m.etcdMinor())
		}
	}
	switch {
	case c.leader == 0 || len(minors) < len(c.members):
	case c.goesBack == "":
		c.format = slices.Min(minors)
	case slices.Max(minors) == c.goesBack:
		c.goesBack = ""
	default:
		c.format = c.goesBack
	}
}

// downgrade begins or cancels a downgrade of c.
func (s etcdServer) downgrade(c *cluster, r *pb.DowngradeRequest) error {
	switch begins := r.Action == pb.DowngradeRequest_ENABLE; {
	case begins && kubeversion.MinorsBetween(r.Version+".0", c.format+".0") != 1:
		return rpctypes.ErrGRPCInvalidDowngradeTargetVersion
	case begins && c.goesBack != "":
		return rpctypes.ErrGRPCDowngradeInProcess
	case !begins && c.goesBack == "":
		return rpctypes.ErrGRPCNoInflightDowngrade
	}
	return s.step(Step{Name: "etcd Downgrade"}, func() error {
		c.goesBack = r.Version
		return nil
	})
}
