package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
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
	var list []struct {
		ID         uint64   `json:"id"`
		Name       string   `json:"name"`
		PeerURLs   []string `json:"peerURLs"`
		ClientURLs []string `json:"clientURLs"`
		IsLearner  bool     `json:"isLearner"`
	}
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("etcd %s: list members: %w", a.Endpoint, err)
	}
	var out []Member
	for _, m := range list {
		is := Member{ID: m.ID, Name: m.Name, Learner: m.IsLearner}
		if len(m.PeerURLs) > 0 {
			is.Peer = m.PeerURLs[0]
		}
		if len(m.ClientURLs) > 0 {
			is.Client = m.ClientURLs[0]
		}
		out = append(out, is)
	}
	return out, nil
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
