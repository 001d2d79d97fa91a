package rekey

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/flagfile"
)

// Reencrypt stores every Secret again with the key that API servers write with. It then checks in etcd that no object
// needs another key of f.Certs. All API servers must run with those keys. It can be repeated.
func Reencrypt(ctx context.Context, f *fleet.Fleet) error {
	return f.RunStage("encrypt", func(event.Sink) error {
		client, err := f.AnyAPI(ctx)
		if err != nil {
			return err
		}
		if err := client.RewriteSecrets(ctx); err != nil {
			return exit.Wrap(err).WithRemedy(admissionRemedy(ctx, client, f.CommandLine("kubectl")))
		}
		if _, own := f.Cluster.Files[layout.APIServer][flagfile.Encryption]; own {
			// The operator's keys may have the same names as ours. The API servers keep reading with all of ours.
			fleet.Warn(f.Sink, "the keys in your file for "+flagfile.Encryption+" are not replaced: see docs/manual/files.md")
			return nil
		}
		for _, old := range f.Certs.EncryptionKeys()[1:] {
			key, err := desired.FindEncrypted(ctx, f, "secretbox:v1:"+old.Name+":")
			if err != nil {
				return fmt.Errorf("look for objects with the old encryption key: %w", err)
			}
			if key != "" {
				return exit.New(exit.Failed, fmt.Sprintf("%q is still encrypted with the old key", key), "run the command again")
			}
		}
		return nil
	})
}
