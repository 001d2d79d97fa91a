package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// ErrUnsent matches the error of a request that has not left this process, because there was no connection.
var ErrUnsent = errors.New("the request was not sent")

// mostAttempts limits how often one request is sent.
const mostAttempts = 4

// Failover returns one client for the API servers of a cluster. It makes no request.
//
// Its requests go to a server that is ready, and stay with it while it answers. If it fails or hangs, a request is sent
// again if that is safe: see [isRepeatable]. The error is [ErrNoAPI] if no server is ready.
func Failover(servers ...Server) *Client {
	choice := &serverChoice{servers: servers, searching: make(chan struct{}, 1)}
	c, err := ConnectWithConfig(&rest.Config{
		Host: "https://control-planes", Transport: failover{choice}, Timeout: answerTimeout, QPS: anyRate,
	})
	if err != nil {
		panic(err) // the configuration is constant
	}
	c.choice = choice
	return c
}

// failover is the transport of [Failover].
type failover struct{ *serverChoice }

func (t failover) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	server, err := t.await(ctx)
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		canResend := attempt < mostAttempts && (r.Body == nil || r.GetBody != nil)
		answer, err := t.send(r, server, canResend && isRepeatable(r))
		if err == nil && answer.StatusCode < http.StatusInternalServerError {
			t.trust(server)
			return answer, nil
		}
		t.distrust(server)
		isSafe := isRepeatable(r) || errors.Is(err, ErrUnsent)
		if !canResend || !isSafe || ctx.Err() != nil {
			return answer, err
		}
		mayPass := err != nil || isElection(answer)
		next, down := t.await(ctx)
		if down == nil && next == server && !mayPass { // a server that is ready has said no, as for a webhook
			return answer, nil
		}
		if err == nil {
			_ = answer.Body.Close() // it was only read
		}
		if down != nil {
			return nil, down
		}
		server = next
	}
}

// isRepeatable reports whether r may arrive twice. A second creation would be refused or make a second object. A second
// deletion or eviction could hit a successor of the same name. A JSON patch can append.
func isRepeatable(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodPut:
		return true
	case http.MethodPatch:
		if r.Header.Get("Content-Type") != string(types.JSONPatchType) {
			return true
		}
	}
	return r.URL.Query().Has("dryRun")
}

var electionError = regexp.MustCompile(`etcdserver: (leader changed|no leader|request timed out)`)

// isElection reports whether the server has failed only because etcd was choosing a leader. The body stays readable.
func isElection(answer *http.Response) bool {
	start, _ := io.ReadAll(io.LimitReader(answer.Body, 4<<10)) // the next reader gets the error again
	answer.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), answer.Body), answer.Body}
	return electionError.Match(start)
}

// send sends r to server once. With mayLeave, it stops waiting for the answer as soon as another server is chosen.
func (t failover) send(r *http.Request, server *Server, mayLeave bool) (*http.Response, error) {
	target, err := url.Parse(server.Client.server)
	if err != nil {
		return nil, err
	}
	ctx, leave := context.WithCancelCause(r.Context()) // it must last while the body is read, and ends with the request's
	out := r.Clone(ctx)
	out.URL.Scheme, out.URL.Host, out.Host = target.Scheme, target.Host, ""
	if r.GetBody != nil {
		if out.Body, err = r.GetBody(); err != nil {
			leave(err)
			return nil, err
		}
	}
	waiting, answered := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer exit.OnPanic()
		defer close(watched)
		if mayLeave && t.awaitOther(waiting, server) {
			leave(errors.New("it does not answer"))
		}
	}()
	answer, err := server.Client.transport.RoundTrip(out)
	answered()
	<-watched
	if err == nil && ctx.Err() != nil { // its body cannot be read any more
		err = errors.Join(context.Cause(ctx), answer.Body.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", server.Name, err)
	}
	return answer, nil
}

// awaitOther returns true as soon as a server other than this one is chosen, or false when ctx ends.
func (t failover) awaitOther(ctx context.Context, server *Server) bool {
	for wait.Sleep(ctx, trustTime+time.Millisecond) == nil {
		if now, err := t.choose(ctx); err == nil && now != server {
			return true
		}
	}
	return false
}
