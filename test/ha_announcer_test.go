//go:build torture

package test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/components"
)

// TestAnnouncerDies cuts the power of the machine that announces the address of a Service. Another one must take over.
func TestAnnouncerDies(t *testing.T) {
	c := newCluster(t, "announcer", "10.80.0", highlyAvailableMachines()...)
	file, all := c.write(highlyAvailable()), []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	c.must("apply", "-f", file)
	c.servicesAnswer(all)
	c.servicesHaveAddresses(file, all, func() {
		c.announcerDies(c.net+".200", all)
		c.becomesHealthy(file)
	})
}

// announcerDies cuts the power of the machine that answers for the address of the Service any, and tells how long nobody did.
func (c *cluster) announcerDies(address string, all []string) {
	t := c.t
	client := c.freshly()
	var first string
	// Speakers that have only just started do not know each other yet, and all answer.
	eventually(t, time.Minute, "one machine to announce "+address, func() (err error) {
		first, err = announcer(client, "any")
		return err
	})
	if !slices.Contains(all, first) {
		t.Fatalf("%q announces %s", first, address)
	}
	start := time.Now()
	c.lab("kill", first)
	off := time.Now()
	eventually(t, 30*time.Second, address+" to answer again", func() error { return greets(address) })
	t.Logf("%s answers again %.1f s after %s lost power, which took %.1f s", address, time.Since(start).Seconds(), first, off.Sub(start).Seconds())
	eventually(t, time.Minute, "another machine to announce "+address, func() error {
		now, err := announcer(client, "any")
		if err == nil && now == first {
			err = fmt.Errorf("it is %s still", now)
		}
		return err
	})
	eventually(t, time.Minute, "the router to send nothing to "+first, func() error {
		return c.leadsTo(slices.DeleteFunc(slices.Clone(all), func(m string) bool { return m == first })...)
	})
	t.Logf("the router sends nothing to %s %.1f s after it lost power", first, time.Since(start).Seconds())
	c.lab("start", first)
	if strings.HasPrefix(first, "cp-") {
		c.serverIsReady(first) // after so short a power cut, the API has its pods as ready still
	}
	eventually(t, 2*time.Minute, "the router to learn the way by "+first+" again", func() error { return c.leadsTo(all...) })
	c.becomesReady(all...)
}

// announcer is the one machine that answers for the address of a Service.
func announcer(client *kubernetes.Clientset, service string) (string, error) {
	text, err := client.CoreV1().RESTClient().Get().AbsPath("/apis/metallb.io/v1beta1/namespaces", components.MetalLBNamespace, "servicel2statuses").DoRaw(context.Background())
	if err != nil {
		return "", err
	}
	var list struct {
		Items []struct {
			Status struct{ Node, ServiceName string }
		}
	}
	if err := json.Unmarshal(text, &list); err != nil {
		return "", err
	}
	var nodes []string
	for _, s := range list.Items {
		if s.Status.ServiceName == service {
			nodes = append(nodes, s.Status.Node)
		}
	}
	if len(nodes) != 1 {
		return "", fmt.Errorf("these announce %s: %q", service, nodes)
	}
	return nodes[0], nil
}
