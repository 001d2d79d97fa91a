package vitals

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/machine"
)

// cniTrouble looks at the configuration that containerd uses: the first by name.
func cniTrouble(_ context.Context, m machine.Machine) (string, error) {
	entries, err := os.ReadDir(m.Path(layout.PodNetworks))
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return !slices.Contains([]string{".conf", ".conflist", ".json"}, filepath.Ext(e.Name()))
	})
	if len(entries) == 0 {
		return "there is no CNI configuration in " + layout.PodNetworks, machine.Ignore(fs.ErrNotExist, err)
	}
	file := layout.PodNetworks + "/" + entries[0].Name()
	text, err := os.ReadFile(m.Path(file))
	if err != nil {
		return "", err
	}
	type plugin struct{ Type string }
	var config struct {
		plugin
		Plugins []plugin
	}
	if err := json.Unmarshal(text, &config); err != nil {
		return "the CNI configuration " + file + " is damaged: " + err.Error(), nil
	}
	for _, p := range append(config.Plugins, config.plugin) {
		if p.Type != "" && !m.Exists(layout.CNIPlugins+"/"+p.Type) && !m.Exists("/usr/lib/cni/"+p.Type) { // Debian's own containerd looks there
			return fmt.Sprintf("the CNI configuration %s needs %s/%s, which is missing", file, layout.CNIPlugins,
				p.Type), nil
		}
		if why := notExecutable(m, layout.CNIPlugins+"/"+p.Type); p.Type != "" && why != "" {
			return why, nil
		}
	}
	return "", nil
}

func apiTrouble(ctx context.Context, m machine.Machine) (string, error) {
	if !m.Exists(layout.KubeletConf) {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := kube.ConnectWithKubeconfig(m.Path(layout.KubeletConf))
	if err == nil {
		err = client.Typed.Discovery().RESTClient().Get().AbsPath("/api").MaxRetries(1).Do(ctx).Error()
	}
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// proxyTrouble is "" also where no kube-proxy listens: only the API knows whether one should.
func proxyTrouble(ctx context.Context, _ machine.Machine) (string, error) {
	if err := askHealth(ctx, "http://"+layout.Loopback(layout.KubeProxyHealthPort)+"/livez"); err != nil &&
		!errors.Is(err, unix.ECONNREFUSED) {
		return err.Error(), nil
	}
	return "", nil
}

// resolverFile returns the resolv.conf that the kubelet gives to pods, or "" for none.
func resolverFile(m machine.Machine) string {
	return strings.Trim(cmp.Or(m.Field(layout.KubeletConfig, "resolvConf:"), "/etc/resolv.conf"), `"`)
}

// resolverTrouble asks the nameservers that the cluster's DNS forwards to. Any answer of one of them will do.
func resolverTrouble(ctx context.Context, m machine.Machine) (trouble node.ResolverStatus, _ error) {
	file := resolverFile(m)
	if unfit := facts.CheckResolver(m, file); unfit != "" {
		return node.ResolverStatus{Unfit: unfit}, nil
	}
	servers, _ := facts.Nameservers(m, file)
	for _, server := range servers[:min(3, len(servers))] {
		if answersDNS(ctx, net.JoinHostPort(server, "53")) {
			return node.ResolverStatus{}, nil
		}
		trouble.Silent = "no nameserver of " + file + " answers: " + strings.Join(servers, ", ")
	}
	return trouble, nil
}

func answersDNS(ctx context.Context, server string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, protocol, server)
	}}
	_, err := resolver.LookupNS(ctx, "localhost.") // every server knows this without asking another
	e, failed := errors.AsType[*net.DNSError](err)
	return !failed || !e.IsTimeout && !strings.Contains(e.Err, server)
}

// links leaves out those of pods, and the one that has the addresses of all Services.
func links(context.Context, machine.Machine) (out []node.Link, err error) {
	all, err := net.Interfaces()
	for _, i := range all {
		if i.Flags&net.FlagLoopback != 0 || isPodLink(i.Name) || i.Name == "kube-ipvs0" {
			continue
		}
		link := node.Link{Name: i.Name, MTU: i.MTU, Down: i.Flags&net.FlagUp == 0}
		addresses, unlisted := i.Addrs()
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok {
				link.Addresses = append(link.Addresses, prefixOf(n))
			}
		}
		out, err = append(out, link), errors.Join(err, unlisted)
	}
	return out, err
}
