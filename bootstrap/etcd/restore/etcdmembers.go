package restore

import (
	"context"
	"strings"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/internal/config"
)

// knownMembers lists the etcd members that m's own member knows. If it does not answer, they come from its manifest.
func knownMembers(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (out []config.Node, err error) {
	was, there, err := membership.ReadEntry(ctx, f, m)
	if err != nil {
		return nil, fleet.NodeError(m.Node.Name, err)
	}
	client, err := m.Etcd()
	if err != nil {
		return nil, err
	}
	members, err := client.KnownMembers(ctx)
	if err == nil {
		there = false // its answer is newer than the manifest
	}
	for _, member := range members {
		if n, ok := quorum.MemberNode(member.Name, member.Peer); ok {
			out = append(out, n)
		}
	}
	if there && was.Token == "" {
		for _, one := range strings.Split(was.Initial, ",") {
			name, peer, _ := strings.Cut(one, "=")
			if n, ok := quorum.MemberNode(name, peer); ok {
				out = append(out, n)
			}
		}
	}
	return out, client.Close()
}
