package rekey

import (
	"cmp"
	"context"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/etcd"
)

// EncryptPlaintext lets the API servers store each Secret again that member holds without encryption, as kubeadm leaves
// them. All API servers must encrypt by now, with whichever keys. It can be repeated, and touches no other Secret.
func EncryptPlaintext(ctx context.Context, via *reach.Reach, member *etcd.Client, sink event.Sink) error {
	client, count := via.API(), event.Counter(sink, "Secrets", 0)
	var refused error
	for names, err := range member.PlaintextSecrets(ctx) {
		if err != nil {
			return err
		}
		if err := makeRoom(ctx, member); err != nil {
			return err
		}
		// One Secret must not keep the others in clear.
		refused = cmp.Or(refused, client.RewriteNamedSecrets(ctx, names, count))
	}
	if refused != nil {
		return exit.Errorf(exit.Failed, "the cluster is up to date, but etcd still holds Secrets without encryption: %w", refused).
			WithRemedy(admissionRemedy(ctx, client))
	}
	for names, err := range member.PlaintextSecrets(ctx) {
		if err != nil {
			return err
		}
		return exit.New(exit.Failed, "the Secret "+sanitize.Line(names[0].String())+" is still not encrypted", "run the command again")
	}
	return nil
}

// makeRoom compacts etcd if it nears its quota. Until a compaction, a Secret that was written again takes twice its room.
func makeRoom(ctx context.Context, member *etcd.Client) error {
	s, err := member.Status(ctx)
	if err != nil || s.DBSizeInUse < s.Quota/4*3 {
		return err
	}
	return member.Compact(ctx, s.Revision)
}
