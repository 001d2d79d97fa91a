package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node/call"
)

// ArchivedObjects is an archive whose Kubernetes objects a temporary API server serves. The zero value is no archive.
type ArchivedObjects struct {
	Archive  string // file name
	Manifest archive.Manifest
	Source   undelete.Source

	stop func() error
}

// Close ends the server, and deletes its data. a may be nil.
func (a *ArchivedObjects) Close() error {
	if a == nil || a.stop == nil {
		return nil
	}
	return a.stop()
}

// serving runs an API server. It calls announce when that is ready, and returns when stopped is closed or the server fails.
type serving func(announce func(verify.Server), stopped <-chan struct{}) error

// start runs serve until a is closed. It returns when the server is ready, which dial reaches.
func (a *ArchivedObjects) start(ctx context.Context, dial func(context.Context, string, string) (net.Conn, error), serve serving) error {
	ready, stopped := make(chan verify.Server, 1), make(chan struct{})
	ended := wait.Start(func() error {
		defer close(ready)
		return serve(func(s verify.Server) { ready <- s }, stopped)
	})
	stop := sync.OnceValue(func() error {
		close(stopped)
		return ended()
	})
	server, isReady := <-ready
	if !isReady {
		return cmp.Or(stop(), ctx.Err(), errors.New("the backup's API server has ended before it was ready"))
	}
	store, err := server.Connect(dial)
	if err != nil {
		return errors.Join(err, stop())
	}
	a.Source, a.stop = store, stop
	return nil
}

// serveOn is a [serving] on the machine m, which gets the archive at file.
func serveOn(
	ctx context.Context, m *reach.Machine, file string, query verify.Query, sink event.Sink, announce func(verify.Server), stopped <-chan struct{},
) error {
	data, err := os.Open(file)
	if err != nil {
		return err
	}
	defer data.Close()
	held, end := io.Pipe() // the server runs until its input ends
	go func() {
		defer exit.OnPanic()
		<-stopped
		end.Close()
	}()
	sent := io.TeeReader(data, pipe.Counter(event.Meter(sink, "backup", query.Size)))
	upload := call.Upload[verify.Query]{Request: query, Data: io.MultiReader(sent, held)}
	return pipe.Run(func(out io.Writer) error { return agent.Download(ctx, m.Agent, call.ServeArchive, upload, out) }, func(out io.Reader) error {
		var server verify.Server
		if err := json.NewDecoder(out).Decode(&server); err != nil {
			return err
		}
		announce(server)
		_, err := io.Copy(io.Discard, out)
		return err
	})
}
