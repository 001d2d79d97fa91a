package config

import (
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

func optional(name string, typ cty.Type) hclfile.Attribute {
	return hclfile.Attribute{Name: name, Type: typ}
}

func required(name string, typ cty.Type) hclfile.Attribute {
	return hclfile.Attribute{Name: name, Type: typ, Required: true}
}

// operatorOnly returns an attribute that only the operator's file may set, and a stored declaration may not.
func operatorOnly(name string, typ cty.Type) hclfile.Attribute {
	return hclfile.Attribute{Name: name, Type: typ, OperatorOnly: true}
}

// Schema returns the schema of the cluster file. Each call builds a new one.
func Schema() *hclfile.BlockType {
	return &hclfile.BlockType{Name: "the file", Blocks: append([]*hclfile.BlockType{
		{Name: "cluster", Label: "the cluster's name", Once: true, Attrs: []hclfile.Attribute{
			required("kubernetes", cty.String),
			optional("endpoint", cty.String),
			optional("data_directory", cty.String),
			optional("profile", cty.String),
			optional("oidc_discovery", cty.Bool),
			optional("service_account_issuer", cty.String),
			optional("former_issuers", cty.List(cty.String)),
			operatorOnly("state", cty.String),
			operatorOnly("bundle", cty.String),
			operatorOnly("trusted_bundles", cty.List(cty.String)),
			operatorOnly("accept_losses", cty.List(cty.String)),
			operatorOnly("manifests", cty.List(cty.String)),
		}},
		{Name: "load_balancer", Label: `its kind: "vip", "node_local" or "external"`, Kinds: lbKinds(), Once: true, Attrs: []hclfile.Attribute{
			optional("address", cty.String),
			optional("interface", cty.String),
			optional("router_id", cty.Number),
			optional("port", cty.Number),
		}},
		{Name: "network", Once: true, Attrs: []hclfile.Attribute{
			optional("plugin", cty.String),
			{Name: "pods", Type: cty.String, OrList: true},
			{Name: "services", Type: cty.String, OrList: true},
			optional("proxy", cty.String),
			optional("backend", cty.String),
			optional("mtu", cty.Number),
			optional("masquerade", cty.String),
			optional("dns", cty.String),
			optional("node_ports", cty.String),
			optional("policies", cty.Bool),
			optional("external_ips", cty.Bool),
		}},
		{Name: "firewall", Once: true, Attrs: []hclfile.Attribute{
			optional("manage", cty.Bool),
			optional("restrict", cty.String),
		}},
		{Name: "dns", Once: true, Attrs: []hclfile.Attribute{optional("enabled", cty.Bool)}, Blocks: []*hclfile.BlockType{
			{Name: "forward", Label: `a domain, such as "corp.example.com"`, Attrs: []hclfile.Attribute{
				required("servers", cty.List(cty.String)),
			}},
		}},
		sshType(false),
		{Name: "pki", Once: true, Attrs: []hclfile.Attribute{
			optional("algorithm", cty.String),
			optional("ca_lifetime", cty.String),
			optional("lifetime", cty.String),
			optional("extra_sans", cty.List(cty.String)),
			operatorOnly("ca_certificate", cty.String),
			operatorOnly("ca_key", cty.String),
		}},
		{Name: "etcd", Once: true, Attrs: []hclfile.Attribute{
			optional("quota_gib", cty.Number),
			optional("allow_slow_disk", cty.Bool),
		}},
		{Name: "component", Label: `its name, such as "kube-apiserver"`, OncePerLabel: true, Attrs: []hclfile.Attribute{
			optional("flags", cty.Map(cty.String)),
			optional("files", cty.Map(cty.String)),
			optional("config", cty.NilType),
		}},
		{Name: "oidc", Label: `the provider's name, such as "corp"`, Attrs: []hclfile.Attribute{
			required("issuer", cty.String),
			required("client_ids", cty.List(cty.String)),
			optional("ca", cty.String),
			optional("username_claim", cty.String),
			optional("username_prefix", cty.String),
			optional("groups_claim", cty.String),
			optional("groups_prefix", cty.String),
			optional("required_claims", cty.Map(cty.String)),
		}},
		{Name: "pod_security", Once: true, Attrs: []hclfile.Attribute{
			optional("enforce", cty.String),
			optional("warn", cty.String),
			optional("audit", cty.String),
			optional("exempt_namespaces", cty.List(cty.String)),
		}},
		{Name: "audit", Once: true, Attrs: []hclfile.Attribute{
			optional("policy", cty.String),
		}, Blocks: []*hclfile.BlockType{{Name: "webhook", Once: true, Attrs: []hclfile.Attribute{
			required("url", cty.String),
			required("ca", cty.String),
		}}}},
		groupedType("kubelet",
			optional("max_pods", cty.Number),
			optional("eviction_hard", cty.Map(cty.String)),
			optional("image_gc_high_threshold_percent", cty.Number),
			optional("image_gc_low_threshold_percent", cty.Number),
			optional("pod_pids_limit", cty.Number),
			optional("reserve", cty.Bool),
			optional("config", cty.NilType),
		),
		groupedType("containerd", optional("config", cty.NilType)),
		hostType(),
		{Name: "volumes", Once: true, Attrs: []hclfile.Attribute{
			optional("enabled", cty.Bool),
			optional("directory", cty.String),
			optional("keep_deleted", cty.String),
		}},
		{Name: "cloud", Once: true, Attrs: []hclfile.Attribute{
			optional("enabled", cty.Bool),
			optional("provider", cty.String),
		}},
		{Name: "address_pool", Label: `its name, such as "public"`, Attrs: []hclfile.Attribute{
			required("addresses", cty.List(cty.String)),
		}, Blocks: []*hclfile.BlockType{{Name: "bgp", Attrs: []hclfile.Attribute{
			required("asn", cty.Number),
			required("router_asn", cty.Number),
			required("routers", cty.List(cty.String)),
			optional("hold_time", cty.String),
			optional("nodes", cty.Map(cty.String)),
			optional("authentication", cty.String),
			operatorOnly("password_file", cty.String),
		}}}},
		{Name: "metrics", Once: true, Attrs: []hclfile.Attribute{operatorOnly("enabled", cty.Bool)}},
		{Name: "metrics_server", Once: true, Attrs: []hclfile.Attribute{optional("enabled", cty.Bool)}},
		{Name: "registry", Label: `its host as in images' names, such as "docker.io"`, Attrs: []hclfile.Attribute{
			optional("mirrors", cty.List(cty.String)),
			optional("ca", cty.String),
			optional("user", cty.String),
			operatorOnly("password_file", cty.String),
			optional("unencrypted_login", cty.Bool),
		}},
		{Name: "proxy", Once: true, Attrs: []hclfile.Attribute{
			optional("http_proxy", cty.String),
			optional("https_proxy", cty.String),
			optional("no_proxy", cty.List(cty.String)),
		}},
		{Name: "runtime", Label: `its name, such as "nvidia"`, Attrs: []hclfile.Attribute{
			optional("program", cty.String),
			optional("shim", cty.String),
			optional("config", cty.String),
			optional("nodes", cty.Map(cty.String)),
		}},
		upgradeType(),
		{Name: "drill", Once: true, Attrs: []hclfile.Attribute{
			optional("allow", cty.List(cty.String)),
		}},
		{Name: "backup", Once: true, Attrs: []hclfile.Attribute{
			optional("enabled", cty.Bool),
			optional("schedule", cty.String),
			optional("recipients", cty.List(cty.String)),
			optional("retain", cty.Number),
			optional("directory", cty.String),
			optional("verify", cty.String),
		}, Blocks: []*hclfile.BlockType{{Name: "s3", Once: true, Attrs: []hclfile.Attribute{
			required("endpoint", cty.String),
			required("bucket", cty.String),
			optional("prefix", cty.String),
			optional("region", cty.String),
			operatorOnly("credentials", cty.String),
			operatorOnly("ca", cty.String),
			optional("insecure", cty.Bool),
		}}}},
		chartType(),
		{Name: "node", Label: "the node's name", Attrs: []hclfile.Attribute{
			operatorOnly("for_each", cty.NilType),
			operatorOnly("name", cty.String),
			required("role", cty.String),
			{Name: "address", Type: cty.String, Required: true, OrList: true},
			optional("ssh_address", cty.String),
			optional("labels", cty.Map(cty.String)),
			optional("taints", cty.List(cty.String)),
			optional("volumes", cty.String),
			optional("data_directory", cty.String),
			operatorOnly("zone", cty.String), // these three are written as labels
			operatorOnly("region", cty.String),
			operatorOnly("instance_type", cty.String),
		}, Blocks: []*hclfile.BlockType{sshType(true), {Name: "bmc", OperatorOnly: true, Once: true, Attrs: []hclfile.Attribute{
			required("address", cty.String),
			required("user", cty.String),
			required("password_file", cty.String),
			optional("ca", cty.String),
			optional("fingerprint", cty.String),
			optional("system", cty.String),
			optional("fence", cty.Bool),
		}}}},
	}, hclfile.LanguageBlocks()...)}
}

func sshType(ofNode bool) *hclfile.BlockType {
	t := &hclfile.BlockType{Name: "ssh", OperatorOnly: true, Once: true, Attrs: []hclfile.Attribute{
		optional("user", cty.String),
		optional("port", cty.Number),
		optional("private_key", cty.String),
		optional("known_hosts", cty.String),
		optional("sudo_password_file", cty.String),
		optional("timeout", cty.String),
	}, Blocks: []*hclfile.BlockType{
		{Name: "bastion", Label: "the bastion's address", Attrs: []hclfile.Attribute{
			optional("user", cty.String),
			optional("port", cty.Number),
			optional("private_key", cty.String),
		}},
	}}
	if ofNode {
		t.Attrs = append(t.Attrs, optional("direct", cty.Bool))
	}
	return t
}
