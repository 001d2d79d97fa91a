package stopnotice

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
)

const (
	// longestPause is the time between two rounds of questions on a machine that has run for some minutes.
	longestPause  = 20 * time.Second
	answerTimeout = 2 * time.Second
	maxAnswerSize = 4 << 20 // a ConfigMap has at most 1 MiB
)

// asker reads the notices in the record of other API servers. They reach a machine that gets no datagram.
type asker struct {
	receiver *receiver
	endpoint string // HOST:PORT, or "" if the cluster has none
	peers    func(context.Context, machine.Machine) []string

	started, asked time.Time

	mu sync.Mutex
	// waiting has the notices that cannot be judged before the machine's etcd serves, by the server that has shown them.
	// By then, the machine may hold the endpoint's address itself.
	waiting map[string][]pki.StopNotice
}

// step asks the servers if that is due, and judges what they have shown. It asks most often just after a boot.
func (a *asker) step(ctx context.Context) error {
	if time.Since(a.asked) >= min(time.Since(a.started)/10, longestPause) {
		a.asked = time.Now()
		a.askAll(ctx)
	}
	for server, notices := range a.waiting {
		for _, n := range notices {
			if settled, err := a.receiver.obey(ctx, n, server); !settled {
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
	for _, member := range members {
		if peer, err := url.Parse(member.Peer); err == nil {
			servers = append(servers, net.JoinHostPort(peer.Hostname(), strconv.Itoa(layout.APIServerPort)))
		}
	}
	return servers
}

// noticesAt returns the notices in the record at server. It logs in as the controller manager, since the name of the
// administrator may have been revoked with the machine. Each call connects anew, as an address may lead elsewhere by now.
func noticesAt(ctx context.Context, m machine.Machine, server string) ([]pki.StopNotice, error) {
	config, err := clientcmd.BuildConfigFromFlags("", m.Path(layout.ControllerManagerConf))
	if err != nil {
		return nil, err
	}
	credentials, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	const path = "/api/v1/namespaces/kube-system/configmaps/" + layout.RecordConfigMap
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+server+path, nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: credentials, DisableKeepAlives: true}}
	answer, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	var stored corev1.ConfigMap
	if err := json.NewDecoder(io.LimitReader(answer.Body, maxAnswerSize)).Decode(&stored); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", server, answer.Status, err)
	}
	all, err := record.Notices([]byte(stored.Data[record.ConfigMapKey]))
	var notices []pki.StopNotice
	for _, n := range all {
		notices = append(notices, n.StopNotice)
	}
	return notices, err
}
