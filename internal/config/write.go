package config

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Write returns c as HCL text, and writes no file. The text is the declaration that is stored in the cluster;
// [ReadStored] reads it back. It holds no secrets, and omits what belongs to the operator's machine, such as SSH and
// BMC settings and local paths. c may be incomplete: reading the text fills in the defaults.
func Write(c *Cluster) []byte { return render(c, false) }

func render(c *Cluster, withPaths bool) []byte {
	f := hclwrite.NewEmptyFile()
	w := writer{f.Body()}
	cluster := w.block("cluster", c.Name)
	cluster.text("kubernetes", c.Kubernetes)
	cluster.text("endpoint", c.EndpointText())
	cluster.text("data_directory", c.DataDirectory)
	w.loadBalancer(c.LoadBalancer)
	w.network(c.Network)
	w.firewall(c.Firewall)
	w.dns(c)
	w.pki(c.PKI)
	w.etcd(c.Etcd)
	w.components(c, withPaths)
	for _, o := range c.KubeProxy {
		w.block("component", KubeProxy).object("config", o.Config)
	}
	for _, p := range c.OIDC {
		w.oidc(p)
	}
	w.podSecurity(c.PodSecurity)
	w.audit(c.Audit)
	w.upgrade(c.Upgrade)
	w.kubelet(c.Kubelet)
	w.overlays("containerd", c.Containerd)
	w.hosts(c)
	w.volumes(c.Volumes)
	w.block("cloud").text("provider", string(cmp.Or(c.Cloud, OwnCloud)))
	for _, p := range c.AddressPools {
		w.addressPool(p)
	}
	if c.Metrics {
		w.block("metrics")
	}
	w.settings("metrics_server", func(b writer) { b.disabled(c.NoMetricsServer) })
	for _, r := range c.Registries {
		w.registry(r, withPaths)
	}
	w.proxy(c.Proxy)
	for _, r := range c.Runtimes {
		w.runtime(r)
	}
	w.drill(c.Drill)
	w.backup(c.Backup)
	for _, n := range c.Nodes {
		w.node(n)
	}
	return hclwrite.Format(f.Bytes())
}

// WriteSSH returns the HCL text of an ssh block, to append to the output of [Write]. Relative paths are relative to the
// file that gets the text.
func WriteSSH(user, privateKey, knownHosts string) []byte {
	f := hclwrite.NewEmptyFile()
	b := writer{f.Body()}.block("ssh")
	b.text("user", user)
	b.text("private_key", privateKey)
	b.text("known_hosts", knownHosts)
	return hclwrite.Format(f.Bytes())
}

// writer adds blocks and attributes to one HCL body. It omits attributes that have their zero value.
type writer struct{ body *hclwrite.Body }

func (w writer) block(name string, labels ...string) writer {
	b := hclwrite.NewBlock(name, labels)
	w.append(b)
	return writer{b.Body()}
}

// settings adds a block unless fill leaves it empty.
func (w writer) settings(name string, fill func(b writer)) {
	b := hclwrite.NewBlock(name, nil)
	fill(writer{b.Body()})
	if len(b.Body().Attributes())+len(b.Body().Blocks()) > 0 {
		w.append(b)
	}
}

func (w writer) append(b *hclwrite.Block) {
	if len(w.body.Attributes())+len(w.body.Blocks()) > 0 {
		w.body.AppendNewline()
	}
	w.body.AppendBlock(b)
}

func (w writer) text(name, value string) {
	if value != "" {
		w.body.SetAttributeValue(name, cty.StringVal(value))
	}
}

func (w writer) duration(name string, value time.Duration) {
	if value != 0 {
		w.text(name, hclfile.FormatDuration(value))
	}
}

func (w writer) number(name string, value int) {
	if value != 0 {
		w.body.SetAttributeValue(name, cty.NumberIntVal(int64(value)))
	}
}

func (w writer) boolean(name string, value bool) {
	if value {
		w.body.SetAttributeValue(name, cty.True)
	}
}

func (w writer) texts(name string, values []string) {
	if values == nil {
		return
	}
	list := cty.ListValEmpty(cty.String)
	if len(values) > 0 {
		var items []cty.Value
		for _, v := range values {
			items = append(items, cty.StringVal(v))
		}
		list = cty.ListVal(items)
	}
	w.body.SetAttributeValue(name, list)
}

func (w writer) pairs(name string, values map[string]string) {
	object := map[string]any{}
	for key, value := range values {
		object[key] = value
	}
	w.object(name, object)
}

func (w writer) object(name string, values map[string]any) {
	if len(values) > 0 {
		w.body.SetAttributeRaw(name, tokensFor(values))
	}
}

// tokensFor returns the literal for a value of an unstructured Kubernetes object. It writes null for any other type, which
// [ReadStored] refuses.
func tokensFor(value any) hclwrite.Tokens {
	switch v := value.(type) {
	case map[string]any:
		var items []hclwrite.ObjectAttrTokens
		for _, k := range slices.Sorted(maps.Keys(v)) {
			key := hclwrite.TokensForIdentifier(k)
			if !hclsyntax.ValidIdentifier(k) || k == "for" { // as the first word in a map it would begin a loop
				key = tokensFor(k)
			}
			items = append(items, hclwrite.ObjectAttrTokens{Name: key, Value: tokensFor(v[k])})
		}
		return hclwrite.TokensForObject(items)
	case []any:
		var items []hclwrite.Tokens
		for _, item := range v {
			items = append(items, tokensFor(item))
		}
		return hclwrite.TokensForTuple(items)
	case string:
		return hclwrite.TokensForValue(cty.StringVal(v))
	case bool:
		return hclwrite.TokensForValue(cty.BoolVal(v))
	case int64:
		return hclwrite.TokensForValue(cty.NumberIntVal(v))
	case float64:
		return hclwrite.TokensForValue(cty.NumberFloatVal(v))
	}
	return hclwrite.TokensForValue(cty.NullVal(cty.DynamicPseudoType))
}
