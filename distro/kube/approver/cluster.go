package approver

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// Where Slipway says what the cluster is: beside the declaration by which machines join.
const (
	clusterMap = "slipway"
	clusterKey = "approver.json"
)

// cluster is what certificates are judged by. components.approverFacts writes it.
type cluster struct {
	ControlPlanes []string              `json:"controlPlanes"`
	Addresses     map[string]netip.Addr `json:"addresses"` // of declared nodes
	APINames      []string              `json:"apiNames"`  // names and addresses in the API servers' certificates
	Ranges        []netip.Prefix        `json:"ranges"`    // of pods and Services
	Domain        string                `json:"domain"`    // of Services

	SecondaryAddresses map[string]netip.Addr `json:"secondaryAddresses"` // of declared nodes, in a dual-stack cluster

	SigningDuration time.Duration `json:"signingDuration"` // of the controller manager; 0 for its default
}

func (a *approver) cluster(ctx context.Context) (*cluster, error) {
	kept, err := a.client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, clusterMap, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read what the cluster is: %w", err)
	}
	return readCluster(kept.Data[clusterKey])
}

func readCluster(text string) (*cluster, error) {
	c := new(cluster)
	if err := json.Unmarshal([]byte(text), c); err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %s: %w; slipway token create writes it anew", clusterMap, clusterKey, err)
	}
	return c, nil
}

// judgeName refuses names that a machine with a token must not have.
func (c *cluster) judgeName(name string) error {
	_, notAddress := netip.ParseAddr(name)
	api := x509.Certificate{DNSNames: c.APINames}
	switch {
	case len(validation.IsDNS1123Subdomain(name)) > 0 || notAddress == nil:
		return refuse("%q is not the name of a node", name)
	case slices.Contains(c.ControlPlanes, name):
		return refuse("%s is a control plane: a token is good for workers only", name)
	case api.VerifyHostname(name) == nil || within(name, "localhost"):
		return refuse("%s is a name of the API servers", name)
	case within(name, "svc") || within(name, c.Domain):
		return refuse("%s is a name that Services have", name)
	}
	return nil
}

func within(name, domain string) bool {
	return domain != "" && (name == domain || strings.HasSuffix(name, "."+domain))
}

// judgeAddress refuses addresses that no worker has.
func (c *cluster) judgeAddress(address netip.Addr) error {
	if !address.IsGlobalUnicast() {
		return refuse("%s is not the address of a machine", address)
	}
	for _, r := range c.Ranges {
		if r.Contains(address) {
			return refuse("%s is in %s, the range of pods or Services", address, r)
		}
	}
	if slices.Contains(c.APINames, address.String()) {
		return refuse("%s is an address of the API servers", address)
	}
	for name, declared := range c.Addresses {
		if declared == address || c.SecondaryAddresses[name] == address {
			return refuse("%s is the declared address of node %s", address, name)
		}
	}
	return nil
}

func (c *cluster) isDualStack() bool { return len(c.SecondaryAddresses) > 0 }

// requestedAddresses returns the addresses of a request, IPv4 first. It refuses more than one, except for one of each
// IP family in a dual-stack cluster.
func (c *cluster) requestedAddresses(list []net.IP) (out []netip.Addr, _ error) {
	for _, ip := range list {
		address, _ := netip.AddrFromSlice(ip) // the parser has checked its length
		out = append(out, address.Unmap())
	}
	slices.SortFunc(out, netip.Addr.Compare)
	if isPair := c.isDualStack() && len(out) == 2 && out[0].Is4() && out[1].Is6(); len(out) > 1 && !isPair {
		return nil, refuse("a node has one address in each of the cluster's IP families, and the request has %v", list)
	}
	return out, nil
}
