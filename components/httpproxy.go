package components

import "strings"

// proxyEnvironment is what containerd knows the proxy by. What is in the cluster is reached without it. Nodes' addresses are not listed: with each new
// node, containerd would start again everywhere.
func (in *Input) proxyEnvironment() []string {
	c := in.Cluster
	if c.Proxy.HTTP == "" && c.Proxy.HTTPS == "" {
		return nil
	}
	direct := []string{"localhost", "127.0.0.0/8", "::1"}
	for _, r := range c.Network.Ranges() {
		direct = append(direct, r.String())
	}
	direct = append(append(direct, ".svc", "."+c.Network.DNS), c.Proxy.NoProxy...)
	var out []string
	for _, v := range []struct{ name, value string }{{"HTTP_PROXY", c.Proxy.HTTP}, {"HTTPS_PROXY", c.Proxy.HTTPS}, {"NO_PROXY", strings.Join(direct, ",")}} {
		if v.value != "" {
			out = append(out, v.name+"="+v.value)
		}
	}
	return out
}
