package agent

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/relay"
)

// ensureBinary installs the binary unless the machine has it, and returns its path. After one success it does nothing
// more. It trusts an existing file, because a file gets its name only after its digest was checked.
func (a *Agent) ensureBinary(ctx context.Context) (string, error) {
	a.installMu.Lock()
	defer a.installMu.Unlock()
	if a.installedPath != "" {
		return a.installedPath, nil
	}
	var path string
	err := a.share(ctx, true, relay.Member{
		// The path has the binary's digest, so only a machine of the same architecture can pass it on.
		Missing: func() (missing []string, err error) {
			var installed bool
			if path, installed, err = a.chooseBinary(ctx); installed || err != nil {
				return nil, err
			}
			return []string{path}, nil
		},
		Upload: func([]string) error { return a.uploadProgram(ctx, path) },
	}, func(keys relay.Keys, from netip.AddrPort, _ []string) error {
		is, err := a.binary.identity()
		if err != nil {
			return err
		}
		return a.install(ctx, path, "bash", relay.FetchBinaryScript(from, is.size), strings.NewReader(keys.Token))
	})
	if err == nil {
		a.installedPath = path
	}
	return path, err
}

func (a *Agent) uploadProgram(ctx context.Context, path string) error {
	packed, err := a.binary.OpenGzip()
	if err != nil {
		return err
	}
	defer packed.Close()
	return a.install(ctx, path, "sh", "gzip -dc", packed)
}

// SendBlobs transfers the blobs of b that changes need and the machine lacks, by upload or from another machine. It reports
// progress in bytes to sink.
func (a *Agent) SendBlobs(ctx context.Context, b *bundle.Bundle, changes []node.Change, sink event.Sink) error {
	wanted, sizes := needed(changes)
	if len(wanted) == 0 {
		return nil
	}
	var total int64
	var done atomic.Int64
	progress := func(n int64) {
		sink.Emit(event.Event{Kind: event.Progress, Subject: "payload", Done: done.Add(n), Total: total})
	}
	return a.share(ctx, false, relay.Member{
		Missing: func() (missing []string, err error) {
			err = a.request(ctx, wanted, &missing, "missing")
			missing = slices.DeleteFunc(wanted, func(d string) bool { return !slices.Contains(missing, d) })
			for _, digest := range missing {
				total += sizes[digest]
			}
			return missing, err
		},
		Upload: func(digests []string) error {
			r, w := io.Pipe()
			defer r.CloseWithError(errors.New("the machine stopped reading"))
			go func() {
				defer exit.OnPanic()
				w.CloseWithError(b.WriteTar(w, digests, progress))
			}()
			return a.call(ctx, r, nil, "store")
		},
	}, func(keys relay.Keys, from netip.AddrPort, digests []string) error {
		order, size := relay.FetchRequest{Keys: keys, From: from}, int64(0)
		for _, d := range digests {
			order.Blobs, size = append(order.Blobs, node.Blob{Digest: d, Size: sizes[d]}), size+sizes[d]
		}
		err := a.send(ctx, order, "fetch")
		if err == nil {
			progress(size)
		}
		return err
	})
}

// needed lists the blobs of changes once each, in order, with their sizes.
func needed(changes []node.Change) (digests []string, sizes map[string]int64) {
	sizes = map[string]int64{}
	for _, c := range changes {
		for _, b := range c.Blobs {
			if _, seen := sizes[b.Digest]; !seen {
				sizes[b.Digest] = b.Size
				digests = append(digests, b.Digest)
			}
		}
	}
	return digests, sizes
}
