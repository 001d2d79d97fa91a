package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
)

// spareLinks are further logins to a machine whose sshd allows fewer sessions than Slipway needs (MaxSessions). Waiting
// for a free session would not do, because some commands run until others have ended.
type spareLinks struct {
	dial  func(context.Context) (*link, error)
	turn  chan struct{} // guards links
	links []*link
}

// maxSpareLinks is enough for one session on each: the commands, those that end them, and the tunnels.
const maxSpareLinks = maxSessions + 4

// newSession opens a session, and returns the link that carries it. It logs in once more if all links refuse. The link
// is never nil.
func (s *SSH) newSession(ctx context.Context) (*ssh.Session, *link, error) {
	main, spares := s.last(), &s.spares
	session, err := main.openSession(ctx)
	if _, refused := errors.AsType[*ssh.OpenChannelError](err); !refused {
		return session, main, err
	}
	select {
	case spares.turn <- struct{}{}:
		defer func() { <-spares.turn }()
	case <-ctx.Done():
		return nil, main, context.Cause(ctx)
	}
	spares.links = slices.DeleteFunc(spares.links, func(l *link) bool { return l.lost() != nil })
	// sshd frees the slot of a closed session a moment later, so the first link gets another try.
	for _, l := range append([]*link{main}, spares.links...) {
		if session, err = l.openSession(ctx); err == nil || ctx.Err() != nil {
			return session, l, err
		}
	}
	if len(spares.links) < maxSpareLinks {
		l, dialErr := spares.dial(ctx)
		if dialErr != nil {
			return nil, main, fmt.Errorf("sshd allows no further session (MaxSessions), and another login failed: %w", dialErr)
		}
		go func() {
			defer exit.OnPanic()
			select {
			case <-main.over:
				l.close(errClosed)
			case <-l.over:
			}
		}()
		if session, err = l.openSession(ctx); err == nil {
			spares.links = append(spares.links, l)
			return session, l, nil
		}
		l.close(errClosed)
	}
	return nil, main, exit.Errorf(exit.Machine, "sshd refuses to open a session: %w", err).
		WithRemedy("check that MaxSessions in the machine's sshd_config is at least 1")
}
