package agent

import (
	"context"
	"io"

	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node/call"
)

// Etcd returns a client that runs on a's machine, of the member there.
func (a *Agent) Etcd(member etcd.Access) etcd.Nearby { return nearbyEtcd{a, member} }

type nearbyEtcd struct {
	agent  *Agent
	member etcd.Access
}

func (n nearbyEtcd) IsUsable(ctx context.Context) bool {
	_, err := n.agent.ensureBinary(ctx)
	return err == nil
}

func (n nearbyEtcd) WriteSnapshot(ctx context.Context, to io.Writer) error {
	return Download(ctx, n.agent, call.WriteEtcdSnapshot, n.member, to)
}

func (n nearbyEtcd) StoredKinds(ctx context.Context) ([]etcd.StoredKind, error) {
	return Ask(ctx, n.agent, call.CountStoredKinds, n.member)
}

func (n nearbyEtcd) FindEncrypted(ctx context.Context, provider string) (string, error) {
	return Ask(ctx, n.agent, call.FindEncrypted, call.EncryptedRequest{Member: n.member, Provider: provider})
}
