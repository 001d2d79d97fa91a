package agent

import (
	"archive/tar"
	"cmp"
	"context"
	"io"
	"net/netip"
	"slices"
	"sync/atomic"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/node/relay"
)

// SendBlobs transfers the blobs that changes need and the machine lacks, by upload or from another machine. One of the
// bundles must have each. It reports progress in bytes to sink.
func (a *Agent) SendBlobs(ctx context.Context, changes []node.Change, sink event.Sink, bundles ...*bundle.Bundle) error {
	return a.send(ctx, needed(changes), sink, func(w io.Writer, digests []string, progress func(int64)) error {
		return bundle.WriteTar(w, digests, progress, bundles...)
	})
}

// SendBlob is like [Agent.SendBlobs] for one blob, whose content write produces.
func (a *Agent) SendBlob(ctx context.Context, b node.Blob, write func(io.Writer) error, sink event.Sink) error {
	return a.send(ctx, []node.Blob{b}, sink, func(w io.Writer, _ []string, _ func(int64)) error {
		name, err := blob.EntryName(b.Digest)
		if err != nil {
			return err
		}
		out := tar.NewWriter(w)
		if err := out.WriteHeader(&tar.Header{Name: name, Size: b.Size, Mode: 0o600}); err != nil {
			return err
		}
		err = write(io.MultiWriter(out, pipe.Counter(event.Meter(sink, "payload", b.Size))))
		return cmp.Or(err, out.Close())
	})
}

// tarWriter writes the blobs with these digests as a tar stream. It may tell progress the bytes since its last call.
type tarWriter func(w io.Writer, digests []string, progress func(bytes int64)) error

// send transfers those of the blobs that the machine lacks.
func (a *Agent) send(ctx context.Context, blobs []node.Blob, sink event.Sink, writeTar tarWriter) error {
	if len(blobs) == 0 {
		return nil
	}
	var wanted []string
	var stream call.BlobStream
	sizes := map[string]int64{}
	for _, b := range blobs {
		wanted, sizes[b.Digest] = append(wanted, b.Digest), b.Size
		stream.Packed = stream.Packed || b.MediaType == ocispec.MediaTypeImageLayer // as docker save writes it
	}
	var total int64
	var done atomic.Int64
	progress := func(n int64) {
		sink.Emit(event.Event{Kind: event.Progress, Subject: "payload", Done: done.Add(n), Total: total})
	}
	return a.share(ctx, false, relay.Member{
		Missing: func() (missing []string, err error) {
			missing, err = Ask(ctx, a, call.MissingBlobs, wanted)
			missing = slices.DeleteFunc(wanted, func(d string) bool { return !slices.Contains(missing, d) })
			for _, digest := range missing {
				total += sizes[digest]
			}
			return missing, err
		},
		Upload: func(digests []string) error {
			plain := func(w io.Writer) error { return writeTar(w, digests, progress) }
			write := plain
			if stream.Packed {
				write = func(w io.Writer) error { return pipe.Compress(w, plain) }
			}
			return pipe.Run(write, func(data io.Reader) error {
				return Do(ctx, a, call.StoreBlobs, call.Upload[call.BlobStream]{Request: stream, Data: data})
			})
		},
	}, func(keys relay.Keys, from netip.AddrPort, digests []string) error {
		order, size := relay.FetchRequest{Keys: keys, From: from}, int64(0)
		for _, d := range digests {
			order.Blobs, size = append(order.Blobs, node.Blob{Digest: d, Size: sizes[d]}), size+sizes[d]
		}
		err := Do(ctx, a, call.FetchBlobs, order)
		if err == nil {
			progress(size)
		}
		return err
	})
}

// needed lists the blobs of changes once each, in order.
func needed(changes []node.Change) (blobs []node.Blob) {
	seen := map[string]bool{}
	for _, c := range changes {
		for _, b := range c.Blobs {
			if !seen[b.Digest] {
				seen[b.Digest], blobs = true, append(blobs, b)
			}
		}
	}
	return blobs
}
