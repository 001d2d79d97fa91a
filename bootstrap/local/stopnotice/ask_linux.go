package stopnotice

import (
	"context"
	"net/netip"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/statedir"
)

const (
	// longestPause is the time between two rounds of questions on a machine that has run for some minutes.
	longestPause  = 20 * time.Second
	answerTimeout = 2 * time.Second
)

// asker reads the notices at other API servers. They reach a machine that gets no datagram.
type asker struct {
	receiver *receiver
	endpoint string // HOST:PORT, or "" if the cluster has none
	peers    func(context.Context, machine.Machine) []string

	started time.Time // zero if there is no hurry
	asked   time.Time

	mu sync.Mutex
	// waiting has the notices that cannot be judged before the machine's etcd serves, by the server that has shown them.
	// By then, the machine may hold the endpoint's address itself.
	waiting map[string][]statedir.Notice
}

// step asks the servers if that is due, and judges what they have shown. It asks most often just after a boot.
func (a *asker) step(ctx context.Context) error {
	if time.Since(a.asked) >= min(time.Since(a.started)/10, longestPause) {
		a.asked = time.Now()
		a.askAll(ctx)
	}
	for server, notices := range a.waiting {
		for _, n := range notices {
			if settled, err := a.receiver.obey(ctx, n.StopNotice, server); !settled {
				return err
			}
		}
		delete(a.waiting, server)
	}
	return nil
}

func (a *asker) askAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var asking sync.WaitGroup
	ask := func(server string) {
		asking.Go(func() {
			defer exit.OnPanic()
			notices, _ := noticesAt(ctx, a.receiver.m, server) // servers are often down, and status says so
			a.mu.Lock()
			defer a.mu.Unlock()
			if len(notices) > 0 {
				a.waiting[server] = notices
			}
		})
	}
	if a.endpoint != "" {
		ask(a.endpoint)
	}
	for _, server := range a.peers(ctx, a.receiver.m) {
		ask(server)
	}
	asking.Wait()
}

// peerServers returns the API servers of the members that the machine's etcd knows, if that serves.
func peerServers(ctx context.Context, m machine.Machine) (servers []string) {
	client, err := apiaccess.ConnectEtcd(m)
	if err != nil {
		return nil
	}
	defer client.Close()
	members, _ := client.KnownMembers(ctx)
	planes, _ := quorum.MemberNodes(members)
	for _, n := range planes {
		servers = append(servers, netip.AddrPortFrom(n.Address, layout.APIServerPort).String())
	}
	return servers
}

// noticesAt returns the notices that server has. It logs in as the controller manager, since the name of the administrator
// may have been revoked with the machine.
func noticesAt(ctx context.Context, m machine.Machine, server string) ([]statedir.Notice, error) {
	configMaps, err := connect("https://"+server, m.Path(layout.ControllerManagerConf))
	if err != nil {
		return nil, err
	}
	published, err := configMaps.Get(ctx, layout.NoticesConfigMap, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	return record.PublishedNotices(published)
}
