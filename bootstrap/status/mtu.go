package status

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// statusMTU lets each node send a packet of the pods' MTU to the next one, in a ring.
func statusMTU(ctx context.Context, f *fleet.Fleet, mode mode, o *kube.Overview, s *status.Status) {
	nodes := slices.DeleteFunc(o.NodeNetworks(), func(n kube.NodeNetwork) bool {
		return n.MTU < config.MinMTU || !n.Address.IsValid() // its flannel has announced nothing yet
	})
	if len(nodes) == 0 {
		return
	}
	s.Network = &status.Network{MTU: nodes[0].MTU}
	paths, failures := make([]status.MTUTest, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, from := range nodes {
		s.Network.MTU = min(s.Network.MTU, from.MTU)
		to := nodes[(i+1)%len(nodes)]
		m := f.Observed(from.Name)
		if m == nil || to == from {
			continue
		}
		ping := node.PingRequest{To: to.Address, Size: min(from.MTU, to.MTU)}
		if from.Tunnel && to.Tunnel {
			ping.To = to.Pods.Addr() // the other end of the tunnel
		}
		wg.Go(func() {
			defer exit.OnPanic()
			pong, err := m.Agent.Ping(ctx, ping)
			paths[i], failures[i] = status.MTUTest{From: from.Name, To: to.Name, Size: ping.Size, Largest: pong.Largest}, err
		})
	}
	wg.Wait()
	for i, p := range paths {
		switch {
		case p.From == "":
			continue
		case failures[i] != nil:
			s.Problems = append(s.Problems, check.Problem{
				Topic: check.TopicPodTraffic, Node: p.From,
				What: "the MTU could not be verified", Evidence: []string{failures[i].Error()},
			})
		case p.Largest > 0 && p.Largest < p.Size:
			s.Problems = append(s.Problems, tooLarge(mode, p))
		}
		s.Network.Paths = append(s.Network.Paths, p)
	}
}

func tooLarge(mode mode, p status.MTUTest) check.Problem {
	remedy := "let the network between them carry larger packets"
	if p.Largest < config.MinMTU {
		remedy += "; a firewall may limit the size of pings"
	} else {
		remedy += ", or " + mode.mtuRemedy(p.Largest)
	}
	return check.Problem{
		Topic: check.TopicMTU, Nodes: []string{p.From, p.To}, Node: p.From, Remedy: remedy,
		What:     "large packets between its pods and those of " + p.To + " are lost",
		Evidence: []string{fmt.Sprintf("the MTU is %d, but only %d bytes get through", p.Size, p.Largest)},
	}
}
