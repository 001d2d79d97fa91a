package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/slipway/slipway/internal/base/boltfile"
	"github.com/slipway/slipway/internal/base/exit"
)

// Member is one entry of the membership list.
type Member struct {
	ID      uint64
	Name    string
	Learner bool
	Peer    string // URL of its peer port
	Client  string // URL of its client port; "" until it has started
}

// Members returns the members of the cluster. It needs quorum.
func (c *Client) Members(ctx context.Context) ([]Member, error) { return c.list(ctx) }

// KnownMembers returns the members that this member knows of. It needs no quorum, and may be out of date.
func (c *Client) KnownMembers(ctx context.Context) ([]Member, error) {
	return c.list(ctx, clientv3.WithSerializable())
}

func (c *Client) list(ctx context.Context, how ...clientv3.OpOption) ([]Member, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.checkListening(ctx); err != nil {
		return nil, err
	}
	list, err := c.api.MemberList(ctx, how...)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: list members: %w", c.endpoint, err)
	}
	var out []Member
	for _, m := range list.Members {
		out = append(out, member(m))
	}
	return out, nil
}

func member(m *etcdserverpb.Member) Member {
	out := Member{ID: m.ID, Name: m.Name, Learner: m.IsLearner}
	if len(m.PeerURLs) > 0 {
		out.Peer = m.PeerURLs[0]
	}
	if len(m.ClientURLs) > 0 {
		out.Client = m.ClientURLs[0]
	}
	return out
}

// MembersFromPeer returns the membership as one member knows it. a.Endpoint must be the member's peer URL. The peer port
// answers even if the member started without quorum and does not serve clients yet.
// https://github.com/etcd-io/etcd/blob/v3.6.16/server/etcdserver/api/etcdhttp/peer.go
func MembersFromPeer(ctx context.Context, a Access) ([]Member, error) {
	config, err := a.tlsConfig()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		DialContext: a.dialer(), DisableKeepAlives: true, TLSClientConfig: config,
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.Endpoint+"/members", nil)
	if err != nil {
		return nil, err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: %w", a.Endpoint, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("etcd %s: list members: %s", a.Endpoint, answer.Status)
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, memberListLimit))
	if err != nil {
		return nil, fmt.Errorf("etcd %s: list members: %w", a.Endpoint, err)
	}
	var list []storedMember
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("etcd %s: list members: %w", a.Endpoint, err)
	}
	var out []Member
	for _, m := range list {
		out = append(out, m.member())
	}
	return out, nil
}

// storedMember is a member in JSON, as etcd keeps it in its database and shows it to its peers.
type storedMember struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	IsLearner  bool     `json:"isLearner"`
}

func (m storedMember) member() Member {
	is := Member{ID: m.ID, Name: m.Name, Learner: m.IsLearner}
	if len(m.PeerURLs) > 0 {
		is.Peer = m.PeerURLs[0]
	}
	if len(m.ClientURLs) > 0 {
		is.Client = m.ClientURLs[0]
	}
	return is
}

// ReadMembers returns the members in the database file at path. The errors are those of [boltfile.View].
func ReadMembers(path string) (members []Member, err error) {
	err = boltfile.View(path, func(tx *bbolt.Tx) error {
		stored := tx.Bucket([]byte("members"))
		if stored == nil {
			return nil
		}
		return stored.ForEach(func(_, text []byte) error {
			var m storedMember
			err := json.Unmarshal(text, &m)
			members = append(members, m.member())
			return err
		})
	})
	return members, err
}

// memberListLimit is far more than a list of members takes.
const memberListLimit = 1 << 20

// UpdatePeerURL tells the cluster where to reach the member with that ID. It needs quorum, and fails if another
// member has that URL.
func (c *Client) UpdatePeerURL(ctx context.Context, id uint64, peer string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.api.MemberUpdate(ctx, id, []string{peer}); err != nil {
		return fmt.Errorf("etcd %s: move member %x to %s: %w", c.endpoint, id, peer, err)
	}
	return nil
}

// AddLearner adds a non-voting member with the given peer URL, and returns it and the whole membership. If a member has
// that URL already, it returns that one. It fails if another learner exists.
func (c *Client) AddLearner(ctx context.Context, peer string) (self Member, all []Member, err error) {
	all, err = c.Members(ctx)
	if err != nil {
		return Member{}, nil, err
	}
	var other *Member
	for _, m := range all {
		if m.Peer == peer {
			return m, all, nil
		}
		if m.Learner {
			other = &m
		}
	}
	if other != nil {
		return Member{}, nil, exit.New(exit.Failed, "the member at "+other.Peer+" began to join etcd and did not finish",
			"on that machine, run the join again or `slipway reset`; "+
				"if it is gone for good, on a control plane: `slipway etcd status`, then `slipway etcd remove ID`")
	}
	var added *clientv3.MemberAddResponse
	err = reconfigure(ctx, func(ctx context.Context) (err error) {
		added, err = c.api.MemberAddAsLearner(ctx, []string{peer})
		return err
	})
	if err != nil {
		return Member{}, nil, fmt.Errorf("etcd %s: add a learner at %s: %w", c.endpoint, peer, err)
	}
	all = nil
	for _, m := range added.Members {
		all = append(all, member(m))
	}
	return member(added.Member), all, nil
}

// Promote makes a learner a voting member. It fails until the learner has caught up, so the caller must retry. A member
// that votes already is not an error.
func (c *Client) Promote(ctx context.Context, id uint64) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := c.api.MemberPromote(ctx, id)
	if err == nil || errors.Is(err, rpctypes.ErrMemberNotLearner) {
		return nil
	}
	return fmt.Errorf("etcd %s: promote learner %x: %w", c.endpoint, id, err)
}

// RemoveMember removes the member with that ID from the cluster. It needs quorum. An unknown member is not an error.
func (c *Client) RemoveMember(ctx context.Context, id uint64) error {
	err := reconfigure(ctx, func(ctx context.Context) error {
		_, err := c.api.MemberRemove(ctx, id)
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
		return fmt.Errorf("etcd %s: remove member %x: %w", c.endpoint, id, err)
	}
	return nil
}

// reconfigure sends a request that changes the membership. etcd counts a peer as healthy only after it has been
// connected for five seconds, so it refuses a change that closely follows a join or a restart. reconfigure repeats
// such a request for at most requestTimeout, and then returns the refusal.
func reconfigure(ctx context.Context, request func(context.Context) error) error {
	giveUp := time.Now().Add(requestTimeout)
	for {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		err := request(within)
		cancel()
		if !errors.Is(err, rpctypes.ErrUnhealthy) || time.Now().After(giveUp) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// MoveLeader transfers the leadership to another voting member. It does nothing if this member is not the leader, or is
// the only voter. It tries the others in turn, because etcd would wait for ever for one that is dead.
func (c *Client) MoveLeader(ctx context.Context) error {
	s, err := c.Status(ctx)
	if err != nil || s.Leader != s.ID {
		return err
	}
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	var failures []error
	for _, m := range members {
		if m.ID == s.ID || m.Learner || m.Client == "" {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		_, err := c.api.MoveLeader(attempt, m.ID)
		cancel()
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("etcd %s: hand the leadership to %s: %w", c.endpoint, m.Name, err))
	}
	return errors.Join(failures...)
}
