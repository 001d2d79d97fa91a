package config

import (
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// same compares what a cluster is, not where it was written down.
func same() cmp.Options {
	return cmp.Options{
		cmpopts.IgnoreTypes(hclfile.Positions{}),
		cmpopts.IgnoreFields(FlagFile{}, "At", "Path"),
		cmpopts.IgnoreUnexported(Cluster{}),
		cmpopts.IgnoreFields(Cluster{}, "File", "Places", "StateDir", "Bundle", "SSH", "Manifests", "Charts"),
		cmpopts.IgnoreFields(Node{}, "Range", "SSH", "BMC"),
		cmpopts.IgnoreFields(S3{}, "Credentials", "CA"),
		cmpopts.IgnoreFields(Registry{}, "PasswordFile"),
		cmpopts.IgnoreFields(Peer{}, "PasswordFile"),
		cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
		cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b }),
		cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }),
		cmpopts.EquateEmpty(),
	}
}

func TestWhatIsWrittenReadsBackEqual(t *testing.T) {
	operator(t)
	files, err := filepath.Glob("../../examples/*.hcl")
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			before, diags := Load(file, LoadOptions{NoSSH: true})
			if diags.HasErrors() {
				t.Fatal(diags)
			}
			after := reload(t, Write(before))
			if diff := cmp.Diff(before, after, same()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func reload(t *testing.T, text []byte) *Cluster {
	t.Helper()
	c, err := ReadStored("it", text, LoadOptions{})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return c
}

func TestWrittenTaintsKeepNothingSaidApartFromNone(t *testing.T) {
	c := reload(t, []byte(`cluster "a" { kubernetes = "`+kubeversion.Default()+`" }
node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
  taints  = []
}
node "w" {
  role    = "worker"
  address = "10.0.0.2"
  taints  = ["dedicated=gpu:NoSchedule", "slow:NoExecute"]
  labels  = { zone = "a", "example.com/rack" = "7" }
}
node "plain" {
  role    = "worker"
  address = "10.0.0.3"
}
`))
	again := reload(t, Write(c))
	if again.Nodes[0].Taints == nil || again.Nodes[2].Taints != nil {
		t.Errorf("no taints: %v, nothing said: %v", again.Nodes[0].Taints, again.Nodes[2].Taints)
	}
	if diff := cmp.Diff(c, again, same()); diff != "" {
		t.Error(diff)
	}
}

// everything sets each attribute that Write keeps.
var everything = `
cluster "a" {
  profile = "cis"
  oidc_discovery = true
  service_account_issuer = "https://oidc.example.com/prod"
  former_issuers = ["api"]
  kubernetes = "` + kubeversion.Default() + `"
  endpoint   = "10.0.0.100:6443"
}
load_balancer "LB" {
  SETTINGS
}
network {
  pods       = "10.1.0.0/16"
  services   = "10.2.0.0/16"
  proxy      = "iptables"
  backend    = "host-gw"
  mtu        = 1400
  masquerade = false
  dns        = "example.org"
  node_ports = "31000-32000"
  policies   = false
  external_ips = true
}
cloud {
  provider = "external"
}
dns {
  forward "corp.example.com" {
    servers = ["10.0.0.53", "10.0.0.54:5353"]
  }
  forward "example.net" {
    servers = ["fd00::53"]
  }
}
pki {
  algorithm   = "rsa-2048"
  ca_lifetime = "900d"
  lifetime    = "90m"
  extra_sans  = ["api.example.org"]
}
etcd {
  quota_gib       = 5
  allow_slow_disk = true
}
upgrade {
  max_unavailable  = "20%"
  drain_timeout    = "7m"
  gate_timeout     = "4m"
  delete_bare_pods = true
}
component "kube-scheduler" {
  flags = { v = "2" }
  files = { config = "(installed)" }
}
oidc "corp" {
  issuer          = "https://id.example.com/realms/corp"
  client_ids      = ["kubernetes", "dashboard"]
  username_claim  = "email"
  username_prefix = ""
  groups_claim    = "groups"
  groups_prefix   = "people:"
  required_claims = { hd = "example.com" }
  ca              = <<-EOT
    -----BEGIN CERTIFICATE-----
    MIIBcjCCARegAwIBAgIUU0qq186T/+TlRFBQfVoga4TBLbkwCgYIKoZIzj0EAwIw
    DTELMAkGA1UEAwwCaWQwIBcNMjYxMjE3MDkxOTE1WhgPMjEyNjExMjMwOTE5MTVa
    MA0xCzAJBgNVBAMMAmlkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEzxSpTjAU
    H18KoW/BhZZAtV8jt1wVU3Aaf3iubF9p4prs9o+HK0yBFSA6+OY5ErnvRLKAVb7t
    EBKRrG9WOgEpiKNTMFEwHQYDVR0OBBYEFO6OTW+Sn2CwOGftLv1/mMATaLKzMB8G
    A1UdIwQYMBaAFO6OTW+Sn2CwOGftLv1/mMATaLKzMA8GA1UdEwEB/wQFMAMBAf8w
    CgYIKoZIzj0EAwIDSQAwRgIhANOolSIe2T3u8T1FOlqSFR7Q93HoHkqjYa4iEG2C
    w9GjAiEAka8YBPLam9/uvefLHuPIRHzwHLvZYOCPucLVlTOORpw=
    -----END CERTIFICATE-----
  EOT
}
oidc "other" {
  issuer     = "https://id.example.com"
  client_ids = ["kubernetes"]
}
drill {
  allow = ["watch"]
}
backup {
  schedule   = "Mon..Fri *-*-* 02:30:00 UTC"
  retain     = 3
  recipients = ["age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa"]
  directory  = "/srv/archives"
  verify     = "weekly"
  s3 {
    endpoint = "s3.example.com:9000"
    bucket   = "archives"
    prefix   = "clusters/a"
    region   = "eu-central-1"
    insecure = true
  }
}
component "kube-proxy" {
  config = { ipvs = { strictARP = false }, oomScoreAdj = -999 }
}
containerd {
  config = { plugins = { "io.containerd.cri.v1.images" = { max_concurrent_downloads = 6 } } }
}
kubelet "first" {
  nodes  = { "node-role.kubernetes.io/control-plane" = "" }
  config = { memoryThrottlingFactor = 0.5, allowedUnsafeSysctls = ["net.*", "$${a}"], for = {} }
}
kubelet {
  reserve = false
  config  = { serializeImagePulls = false, registryPullQPS = 0 }
  max_pods                        = 99
  eviction_hard                   = { "memory.available" = "100Mi" }
  image_gc_high_threshold_percent = 90
  image_gc_low_threshold_percent  = 70
  pod_pids_limit                  = 2000
}
volumes {
  enabled      = false
  directory    = "/data/volumes"
  keep_deleted = "0s"
}
address_pool "public" {
  addresses = ["10.0.0.200-10.0.0.220", "10.0.1.0/28", "10.0.2.7"]
}
address_pool "routed" {
  addresses = ["203.0.113.0/28"]
  bgp {
    asn            = 4200000001
    router_asn     = 64513
    routers        = ["10.9.0.1", "10.9.0.2"]
    hold_time      = "30s"
    nodes          = { zone = "a" }
    authentication = "md5"
  }
  bgp {
    asn        = 64512
    router_asn = 64512
    routers    = ["10.9.0.3"]
  }
}
metrics {}
host {
  installed = true
}
metrics_server {
  enabled = false
}
registry "docker.io" {
  mirrors = ["https://registry.example.com:5000/v2/hub", "http://10.0.0.9"]
}
registry "registry.example.com:5000" {
  user = "robot$puller"
  unencrypted_login = true
  ca   = <<-EOT
    -----BEGIN CERTIFICATE-----
    MIIBcjCCARegAwIBAgIUU0qq186T/+TlRFBQfVoga4TBLbkwCgYIKoZIzj0EAwIw
    DTELMAkGA1UEAwwCaWQwIBcNMjYxMjE3MDkxOTE1WhgPMjEyNjExMjMwOTE5MTVa
    MA0xCzAJBgNVBAMMAmlkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEzxSpTjAU
    H18KoW/BhZZAtV8jt1wVU3Aaf3iubF9p4prs9o+HK0yBFSA6+OY5ErnvRLKAVb7t
    EBKRrG9WOgEpiKNTMFEwHQYDVR0OBBYEFO6OTW+Sn2CwOGftLv1/mMATaLKzMB8G
    A1UdIwQYMBaAFO6OTW+Sn2CwOGftLv1/mMATaLKzMA8GA1UdEwEB/wQFMAMBAf8w
    CgYIKoZIzj0EAwIDSQAwRgIhANOolSIe2T3u8T1FOlqSFR7Q93HoHkqjYa4iEG2C
    w9GjAiEAka8YBPLam9/uvefLHuPIRHzwHLvZYOCPucLVlTOORpw=
    -----END CERTIFICATE-----
  EOT
}
proxy {
  http_proxy  = "http://proxy.example.com:3128"
  https_proxy = "http://10.0.0.8:3128"
  no_proxy    = [".example.com", "10.0.0.0/8"]
}
runtime "nvidia" {
  program = "/usr/bin/nvidia-container-runtime"
  nodes   = { zone = "a" }
}
runtime "gvisor" {
  shim   = "io.containerd.runsc.v1"
  config = "/etc/containerd/runsc.toml"
}
firewall {
  manage   = false
  restrict = true
}
pod_security {
  enforce           = "baseline"
  warn              = "restricted"
  audit             = "restricted"
  exempt_namespaces = ["storage"]
}
audit {
  policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n- level: Metadata # all\n  users: [\"$${a}\"]\n"
  webhook {
    url = "https://logs.example.com:8443/audit"
    ca  = <<-EOT
    -----BEGIN CERTIFICATE-----
    MIIBcjCCARegAwIBAgIUU0qq186T/+TlRFBQfVoga4TBLbkwCgYIKoZIzj0EAwIw
    DTELMAkGA1UEAwwCaWQwIBcNMjYxMjE3MDkxOTE1WhgPMjEyNjExMjMwOTE5MTVa
    MA0xCzAJBgNVBAMMAmlkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEzxSpTjAU
    H18KoW/BhZZAtV8jt1wVU3Aaf3iubF9p4prs9o+HK0yBFSA6+OY5ErnvRLKAVb7t
    EBKRrG9WOgEpiKNTMFEwHQYDVR0OBBYEFO6OTW+Sn2CwOGftLv1/mMATaLKzMB8G
    A1UdIwQYMBaAFO6OTW+Sn2CwOGftLv1/mMATaLKzMA8GA1UdEwEB/wQFMAMBAf8w
    CgYIKoZIzj0EAwIDSQAwRgIhANOolSIe2T3u8T1FOlqSFR7Q93HoHkqjYa4iEG2C
    w9GjAiEAka8YBPLam9/uvefLHuPIRHzwHLvZYOCPucLVlTOORpw=
    -----END CERTIFICATE-----
  EOT
  }
}
node "cp" {
  role        = "control-plane"
  address     = "10.0.0.1"
  ssh_address = "192.168.0.1"
  labels      = { zone = "a" }
  taints      = ["a:NoSchedule"]
  volumes     = "/mnt/nvme/volumes"
  data_directory = "/mnt/nvme"
}
`

func TestNothingOfTheClusterIsLeftOut(t *testing.T) {
	var all string
	for kind, settings := range map[string]string{"vip": "interface = \"eth1\"\nrouter_id = 7", "node_local": "port = 7000"} {
		text := strings.NewReplacer("LB", kind, "SETTINGS", settings).Replace(everything)
		c := reload(t, []byte(text))
		written := Write(c)
		if diff := cmp.Diff(c, reload(t, written), same()); diff != "" {
			t.Errorf("%s: %s", kind, diff)
		}
		all += string(written)
	}
	walk(Schema().StoredSchema(), nil, func(b *hclfile.BlockType, path []string) {
		for _, name := range b.AttributeNames() {
			if !regexp.MustCompile(`(?m)^\s*` + name + `\s*=`).MatchString(all) {
				t.Errorf("%s.%s was not written", strings.Join(path, "."), name)
			}
		}
	})
}

// An old checkout that changes one nested field must not undo another one unnoticed.
func TestNestedFieldsAreSettingsOfTheirOwn(t *testing.T) {
	fields := map[string]any{"systemReserved": map[string]any{"cpu": "1", "memory": "1Gi"}}
	got, err := Settings(&Cluster{Kubelet: Kubelet{Overlays: Overlays{{Config: fields}}}})
	if err != nil || got["kubelet.config[systemReserved][cpu]"] != `"1"` {
		t.Errorf("got %q, %v", got, err)
	}
}
