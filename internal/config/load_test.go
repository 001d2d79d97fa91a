package config

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
)

// source writes text as a cluster file in a folder of its own and gives its path.
func source(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cluster.hcl")
	write(t, path, []byte(text), 0o644)
	return path
}

func load(t testing.TB, path string, opts LoadOptions) *Cluster {
	t.Helper()
	c, err := Read(path, opts)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// refused loads text and checks that what the user sees holds every one of want.
func refused(t testing.TB, path string, opts LoadOptions, want ...string) {
	t.Helper()
	_, err := Read(path, opts)
	if err == nil {
		t.Fatalf("accepted, expected %q", want)
	}
	for _, w := range want {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("expected %q in:\n%v", w, err)
		}
	}
}

var one = `
cluster "prod" { 
  kubernetes = "` + kubeversion.Default() + `" 
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
`

func diffCluster(want, got *Cluster) string {
	return cmp.Diff(want, got, cmpopts.IgnoreUnexported(Cluster{}), cmpopts.IgnoreTypes(hclfile.Positions{}), cmpopts.IgnoreFields(Node{}, "Range"), cmpopts.IgnoreFields(Cluster{}, "Places"),
		cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
		cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }),
		cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b }))
}

func TestDefaults(t *testing.T) {
	operator(t)
	path := source(t, one)
	ssh := SSH{Timeout: 10 * time.Second}
	want := &Cluster{
		Name: "prod", Kubernetes: kubeversion.Default(), File: path,
		Endpoint:     netip.MustParseAddrPort("10.0.0.11:6443"),
		StateDir:     filepath.Join(filepath.Dir(path), ".slipway/prod"),
		LoadBalancer: LoadBalancing{Kind: Direct},
		Network: Network{Plugin: OwnPlugin, Pods: netip.MustParsePrefix("10.244.0.0/16"), Services: netip.MustParsePrefix("10.96.0.0/16"),
			Proxy: "nftables", Backend: "vxlan", DNS: "cluster.local", NodePorts: "30000-32767"},
		SSH:     ssh,
		PKI:     PKI{Algorithm: "ecdsa-p256", CALifetime: 87600 * time.Hour, Lifetime: 8760 * time.Hour},
		Etcd:    Etcd{QuotaBytes: 8 << 30},
		Volumes: Volumes{Directory: "/var/lib/volumes"},
		Cloud:   OwnCloud,
		Backup:  &Backup{Schedule: "daily", Retain: 14, Directory: "/var/backups/slipway"},
		Upgrade: Upgrade{MaxUnavailable: "10%", DrainTimeout: 5 * time.Minute, GateTimeout: 3 * time.Minute},
		Nodes:   []Node{{Name: "cp-1", Role: ControlPlane, Address: netip.MustParseAddr("10.0.0.11"), SSH: withAlias(ssh, "cp-1")}},
	}
	if diff := diffCluster(want, load(t, path, LoadOptions{})); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestEverythingSet(t *testing.T) {
	home := operator(t)
	path := source(t, `
cluster "prod" {
  kubernetes = "`+versiontest.Previous()+`"
  endpoint   = "[fd00:1::100]:8443"
  state      = "~/state"
  bundle     = "/srv/kube.bundle"
}
load_balancer "vip" {
  interface = "bond0.100"
  router_id = 7
}
network {
  pods       = "fd00:2::/48"
  services   = "fd00:3::/112"
  proxy      = "iptables"
  backend    = "host-gw"
  dns        = "k8s.example.com"
  node_ports = "20000-20100"
}
ssh {
  user               = "debian"
  port               = 2222
  private_key        = "~/.ssh/id_ed25519"
  sudo_password_file = "pw"
  timeout            = "1m30s"
  bastion "fd00:9::1" {}
  bastion "b.example.com" {
    user = "jump"
    port = 22022
  }
}
pki {
  algorithm   = "rsa-4096"
  ca_lifetime = "3650d"
  lifetime    = "2160h"
  extra_sans  = ["*.example.com", "192.0.2.1"]
}
etcd {
  quota_gib       = 3
  allow_slow_disk = true
}
kubelet {
  max_pods                        = 50
  eviction_hard                   = { "nodefs.available" = "1%" }
  image_gc_high_threshold_percent = 99
  image_gc_low_threshold_percent  = 98
}
upgrade {
  max_unavailable = "25%"
  drain_timeout   = "90s"
  gate_timeout    = "4m"
  delete_bare_pods = true
}
node "cp" {
  for_each    = { a = "fd00:1::11" }
  name        = "${each.key}.cp"
  role        = "control-plane"
  address     = each.value
  ssh_address = "cp.example.com"
  labels      = { zone = each.key }
  taints      = []
  ssh {
    user   = "root"
    direct = true
  }
}
node "w" {
  role    = "worker"
  address = "fd00:1::21"
  taints  = ["a=b:NoExecute", "example.com/c:NoSchedule"]
}
`)
	write(t, filepath.Join(filepath.Dir(path), "pw"), []byte("x\n"), 0o400)
	key := filepath.Join(home, ".ssh/id_ed25519")
	ssh := SSH{User: "debian", Port: 2222, PrivateKey: key,
		SudoPasswordFile: filepath.Join(filepath.Dir(path), "pw"), Timeout: 90 * time.Second,
		Bastions: []Bastion{{"fd00:9::1", 0, "debian", key}, {"b.example.com", 22022, "jump", key}}}
	own := ssh
	own.User, own.Bastions, own.Direct, own.Alias = "root", nil, true, "cp.example.com"
	want := &Cluster{
		Name: "prod", Kubernetes: versiontest.Previous(), File: path,
		Endpoint: netip.MustParseAddrPort("[fd00:1::100]:8443"), StateDir: filepath.Join(home, "state"), Bundle: "/srv/kube.bundle",
		LoadBalancer: LoadBalancing{Kind: VIP, Interface: "bond0.100", RouterID: 7},
		Network: Network{Plugin: OwnPlugin, Pods: netip.MustParsePrefix("fd00:2::/48"), Services: netip.MustParsePrefix("fd00:3::/112"),
			Proxy: "iptables", Backend: "host-gw", DNS: "k8s.example.com", NodePorts: "20000-20100"},
		SSH:  ssh,
		PKI:  PKI{Algorithm: "rsa-4096", CALifetime: 3650 * 24 * time.Hour, Lifetime: 2160 * time.Hour, ExtraSANs: []string{"*.example.com", "192.0.2.1"}},
		Etcd: Etcd{QuotaBytes: 3 << 30, AllowSlowDisk: true},
		Kubelet: Kubelet{MaxPods: 50, EvictionHard: map[string]string{"nodefs.available": "1%"},
			ImageGCHighThresholdPercent: 99, ImageGCLowThresholdPercent: 98},
		Volumes: Volumes{Directory: "/var/lib/volumes"},
		Cloud:   OwnCloud,
		Backup:  &Backup{Schedule: "daily", Retain: 14, Directory: "/var/backups/slipway"},
		Upgrade: Upgrade{MaxUnavailable: "25%", DrainTimeout: 90 * time.Second, GateTimeout: 4 * time.Minute, DeleteBarePods: true},
		Nodes: []Node{
			{Name: "a.cp", Role: ControlPlane, Address: netip.MustParseAddr("fd00:1::11"), SSHAddress: "cp.example.com", SSH: own, Labels: map[string]string{"zone": "a"}, Taints: []Taint{}},
			{Name: "w", Role: Worker, Address: netip.MustParseAddr("fd00:1::21"), SSH: withAlias(ssh, "w"),
				Taints: []Taint{{"a", "b", "NoExecute"}, {"example.com/c", "", "NoSchedule"}}},
		},
	}
	if diff := diffCluster(want, load(t, path, LoadOptions{})); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// TestEndpoints: what an endpoint may look like, and what becomes of it.
func TestEndpoints(t *testing.T) {
	operator(t)
	for _, tc := range []struct{ lb, endpoint, addr, name string }{
		{"external", "api.example.com:443", "invalid AddrPort", "api.example.com"},
		{"external", "10.0.0.100", "10.0.0.100:6443", ""},
		{"external", "fd00::1", "[fd00::1]:6443", ""},
		{"node_local", "", "invalid AddrPort", ""},
		{"node_local", "10.0.0.100:6443", "10.0.0.100:6443", ""},
		{"vip", "10.0.0.100:443", "10.0.0.100:443", ""},
	} {
		endpoint := `"` + tc.endpoint + `"`
		if tc.endpoint == "" {
			endpoint = "null"
		}
		text := strings.Replace(one, `"`+kubeversion.Default()+`"`, "\""+kubeversion.Default()+"\"\nendpoint = "+endpoint, 1) + `load_balancer "` + tc.lb + `" {}`
		c := load(t, source(t, text), LoadOptions{})
		if c.Endpoint.String() != tc.addr || c.EndpointName != tc.name {
			t.Errorf("%s %s: %s %q", tc.lb, tc.endpoint, c.Endpoint, c.EndpointName)
		}
		if tc.name != "" && c.Endpoint.Port() != 443 {
			t.Errorf("%s: port %d", tc.endpoint, c.Endpoint.Port())
		}
	}
}

func withAlias(s SSH, alias string) SSH {
	s.Alias = alias
	return s
}

// TestNoSSH: on the machine itself the operator's keys need not exist.
func TestNoSSH(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	path := source(t, one+`ssh { private_key = "nowhere" }`)
	if got := load(t, path, LoadOptions{NoSSH: true}).SSH.PrivateKey; got != filepath.Join(filepath.Dir(path), "nowhere") {
		t.Errorf("private key %s", got)
	}
	refused(t, path, LoadOptions{}, "Unusable private key")
}

func TestSupportedVersions(t *testing.T) {
	operator(t)
	opts := LoadOptions{Minors: fixedMinors()}
	file := func(version string) string { return source(t, strings.Replace(one, kubeversion.Default(), version, 1)) }
	for _, version := range []string{"1.28.4", "1.30.0", "1.30.12"} {
		if c := load(t, file(version), opts); c.Kubernetes != version {
			t.Errorf("%s is read as %s", version, c.Kubernetes)
		}
	}
	refused(t, file("1.27.4"), opts, "of 1.28, 1.29 or 1.30,")
}

func TestUnreadableFile(t *testing.T) {
	dir := t.TempDir()
	refused(t, filepath.Join(dir, "none.hcl"), LoadOptions{}, "Cluster file not readable", "no such file")
	refused(t, dir, LoadOptions{}, "is a folder")
	refused(t, "/dev/zero", LoadOptions{}, "not a regular file")
	refused(t, source(t, strings.Repeat("#\n", 1<<20+1)), LoadOptions{}, "larger than 2 MiB")
}

// TestDeepNesting: the parser recurses, so a deep file must not reach it.
func TestDeepNesting(t *testing.T) {
	const maxFile = 64 << 10
	for _, open := range []string{"[", "(", "{a=", "!", "-", `"${`, `"%{if `, "f(", "1?1:", "1?[1,1]:", "1+", "a {"} {
		text := "locals { a = " + strings.Repeat(open, (maxFile-20)/len(open))
		if open == "a {" {
			text = strings.Repeat("a {\n", (maxFile-20)/4)
		}
		refused(t, source(t, text), LoadOptions{}, "Nested too deeply")
	}
}

// stored is what Write made of a cluster with one node, with something changed in it.
func stored(old, changed string) []byte {
	var text = `cluster "a" {
  kubernetes = "` + kubeversion.Default() + `"
  endpoint   = "10.0.0.1:6443"
}
node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
}
`
	if !strings.Contains(text, old) {
		panic(old)
	}
	return []byte(strings.Replace(text, old, changed, 1))
}

// TestStoredIsNotEvaluated gives ReadStored what an attacker would write: each must be refused, with its line and without a word of what it
// would have given.
func TestStoredIsNotEvaluated(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "ca.key")
	write(t, secret, []byte("hunter2"), 0o600)
	t.Setenv("SLIPWAY_VAR_x", "hunter2")
	endpoint, node := `"10.0.0.1:6443"`, "node \"cp\" {"
	for name, c := range map[string]struct {
		text []byte
		want string
	}{
		"a file":             {stored(endpoint, fmt.Sprintf("file(%q)", secret)), "line 3, endpoint in cluster: Not a literal"},
		"a file in a text":   {stored(endpoint, fmt.Sprintf(`"x${file(%q)}"`, secret)), "line 3, endpoint in cluster: Not a literal"},
		"a file in a key":    {stored(node, fmt.Sprintf("%s\nlabels = { (file(%q)) = \"x\" }", node, secret)), "line 6, labels in node: Not a literal"},
		"a file in a list":   {stored(node, fmt.Sprintf("%s\ntaints = [\"a:NoSchedule\", file(%q)]", node, secret)), "line 6, taints in node: Not a literal"},
		"a file elsewhere":   {append(stored("", ""), fmt.Appendf(nil, "nonsense {\n x { y = [file(%q)] }\n}\n", secret)...), "line 10: Not a literal"},
		"whether a file is":  {stored(endpoint, fmt.Sprintf("fileexists(%q) ? \"10.0.0.1:6443\" : \"hunter2\"", secret)), "Not a literal"},
		"a directive":        {stored(endpoint, `"%{ if true }hunter2%{ endif }"`), "Not a literal"},
		"a lone template":    {stored(endpoint, `"${"hunter2"}"`), "Not a literal"},
		"the environment":    {append(stored(endpoint, "var.x"), "variable \"x\" {}\n"...), "line 3, endpoint in cluster: Not a literal"},
		"a variable":         {append(stored("", ""), "variable \"x\" {}\n"...), "line 9, variable: Unknown block"},
		"a variable's value": {append(stored("", ""), "variable \"x\" { default = \"hunter2\" }\n"...), "line 9, variable: Unknown block"},
		"locals":             {append(stored("", ""), "locals { x = \"hunter2\" }\n"...), "line 9, locals: Unknown block"},
		"a loop":             {stored(node, node+"\nfor_each = { hunter2 = \"x\" }"), "line 6, for_each in node: Unknown attribute"},
		"a comprehension":    {stored(node, node+"\ntaints = [for x in [\"hunter2\"] : x]"), "Not a literal"},
		"a calculation":      {append(stored("", ""), "etcd { quota_gib = 1 + 1 }\n"...), "line 9, quota_gib in etcd: Not a literal"},
		"nothing":            {stored(endpoint, "null"), "Not a literal"},
		"a terminal's":       {stored(endpoint, `"\u001b]0;hunter2\u0007"`), "line 3, endpoint in cluster"},
		"hidden text":        {stored(endpoint, `"hunter2\u202e"`), "line 3, endpoint in cluster"},
		"an SSH key":         {append(stored("", ""), fmt.Appendf(nil, "ssh { private_key = %q }\n", secret)...), "line 9, ssh: Unknown block"},
		"a node's SSH key":   {stored(node, fmt.Sprintf("%s\nssh { private_key = %q }", node, secret)), "line 6, ssh: Unknown block"},
		"a bundle":           {stored(endpoint, fmt.Sprintf("%s\nbundle = %q", endpoint, secret)), "line 4, bundle in cluster: Unknown attribute"},
		"a state directory":  {stored(endpoint, fmt.Sprintf("%s\nstate = %q", endpoint, secret)), "line 4, state in cluster: Unknown attribute"},
		"a provider's CA":    {append(stored("", ""), fmt.Appendf(nil, "oidc \"a\" {\nissuer = \"https://a\"\nclient_ids = [\"b\"]\nca = %q\n}\n", secret)...), "line 12, ca in oidc: Bad path"},
		"no HCL":             {stored(endpoint, `"hunter2`), "Not HCL"},
		"too much":           {[]byte(strings.Repeat("#hunter2\n", maxStored/9+1)), "larger than 4096 KiB"},
		"nothing at all":     {nil, "line 1: No cluster block"},
	} {
		got, err := ReadStored("it", c.text, LoadOptions{Vars: map[string]string{"x": "hunter2"}, VarFiles: []string{secret}})
		var told *exit.Error
		if !errors.As(err, &told) || !strings.Contains(told.Error(), " cannot be used: ") || got != nil {
			t.Errorf("%s: %+v, %v", name, got, err)
			continue
		}
		if text := fmt.Sprintf("%v %+v %#v", err, err, told); !strings.Contains(text, c.want) || strings.Contains(text, "hunter2") || strings.Contains(text, "ca.key") || strings.ContainsAny(err.Error(), "\n\x1b") {
			t.Errorf("%s: want %q, and nothing of the text: %s", name, c.want, text)
		}
	}
	c, err := ReadStored("it", append(stored("", ""), "# hunter2\n"...), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if said := c.Refuse(Objection{At: c.Places.Kubernetes, Summary: "Older than before", Detail: "Upgrade it."}).Error(); said != "Error: Older than before\n\n  on it line 2:\n\nUpgrade it." {
		t.Errorf("what is wrong with it later: %q", said)
	}
}

// TestWhatIsWrittenIsLiteral: whatever stands in a value, it is written so that it stays a value.
func TestWhatIsWrittenIsLiteral(t *testing.T) {
	operator(t)
	before := load(t, source(t, one), LoadOptions{})
	for _, value := range hostile {
		checkWritten(t, before, value)
	}
}

// hostile are texts that mean something to HCL.
var hostile = []string{`${file("/etc/passwd")}`, `%{ if true }x%{ endif }`, `$${x}`, `$$${x}`, `$$$${x}`, `%%{x}`, `%%%{x}`, `$%{x}`, `"`, `\`, `\"`, `\${x}`, "~}", "<<EOT", "$", "%", "${", "for", "null", "#", "ä"}

// checkWritten writes c with a text as the value of a flag and, where it can be one, as a label's key, and reads it back as data.
func checkWritten(t *testing.T, c *Cluster, value string) {
	t.Helper()
	changed := *c
	changed.Flags = map[string]map[string]string{"etcd": {"x": value}}
	if len(content.IsLabelKey(value)) == 0 {
		changed.Nodes = slices.Clone(c.Nodes)
		changed.Nodes[0].Labels = map[string]string{value: "x"}
	}
	text := Write(&changed)
	got, err := ReadStored("it", text, LoadOptions{})
	if !hclfile.Printable(value) {
		if err == nil {
			t.Errorf("%q was taken", value)
		}
		return
	}
	if err != nil || got.Flags["etcd"]["x"] != value || !maps.Equal(got.Nodes[0].Labels, changed.Nodes[0].Labels) {
		t.Errorf("%q became %+v, %v\n%s", value, got, err, text)
	}
}

// FuzzWrite looks for more of them.
func FuzzWrite(f *testing.F) {
	for _, value := range hostile {
		f.Add(value)
	}
	c, err := ReadStored("it", stored("", ""), LoadOptions{})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if utf8.ValidString(value) && cty.StringVal(value).AsString() == value { // no other comes out of a file
			checkWritten(t, c, value)
		}
	})
}

// Looking up a name in ~/.ssh/config can run commands.
func TestStoredNamesAreNoSSHAliases(t *testing.T) {
	c, err := ReadStored("stored", stored("", ""), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if alias := c.Nodes[0].SSH.Alias; alias != "" {
		t.Errorf("the alias is %q", alias)
	}
}

// TestRefuse: what is found out later than loading shows its place in the file all the same.
func TestRefuse(t *testing.T) {
	operator(t)
	path := source(t, one+"network {\n  dns = \"a.example\"\n}\n")
	c := load(t, path, LoadOptions{})
	if err := c.Refuse(); err != nil {
		t.Errorf("nothing to object: %v", err)
	}
	err := c.Refuse(
		Objection{c.Places.DNS, "Changed domain", "It was b.example."},
		Objection{c.Nodes[0].Range, "Changed address", "It was 10.0.0.12."},
		Objection{c.Places.Pods, "Changed range", "It was another."},
		Objection{c.Places.Kubernetes, "Changed version", "It was another."},
		Objection{c.Places.Cluster, "Missing node", "It was there."},
	)
	want := []string{
		"Error: Missing node", "line 2", "Error: Changed version", "line 3", "Error: Changed address", "line 5", `node "cp-1"`,
		"Error: Changed range", "line 9", "network {", "Error: Changed domain", "line 10", `dns = "a.example"`, "It was b.example.",
	}
	rest := err.Error()
	for _, w := range want {
		_, after, found := strings.Cut(rest, w)
		if !found {
			t.Fatalf("no %q, or not in its place, in:\n%v", w, err)
		}
		rest = after
	}
	// What the file leaves out stands where it would be said.
	c = load(t, source(t, one), LoadOptions{})
	if c.Places.DNS != c.Places.Cluster || c.Places.Cluster.Start.Line != 2 {
		t.Errorf("%+v", c.Places)
	}
}

// TestPlacesOfFlags: each flag has its own place, also where the map is computed.
func TestPlacesOfFlags(t *testing.T) {
	operator(t)
	c := load(t, source(t, one+"component \"etcd\" {\n  flags = {\n    heartbeat-interval = \"200\"\n    \"--v2\" = \"x\"\n  }\n}\ncomponent \"kube-scheduler\" {\n  flags = merge({}, { v = \"2\" })\n}\n"), LoadOptions{})
	for _, test := range []struct {
		program, flag string
		line          int
	}{{"etcd", "heartbeat-interval", 11}, {"etcd", "v2", 12}, {"kube-scheduler", "v", 16}} {
		at, known := c.Places.Flags[test.program][test.flag]
		if !known || at.Start.Line != test.line {
			t.Errorf("%s --%s: %+v", test.program, test.flag, at)
		}
		if _, set := c.Flags[test.program][test.flag]; !set {
			t.Errorf("%s --%s is not set: %v", test.program, test.flag, c.Flags)
		}
	}
	err := c.Refuse(Objection{c.Places.Flags["etcd"]["v2"], "Unknown flag", "No."})
	if err == nil || !strings.Contains(err.Error(), `"--v2" = "x"`) || !strings.Contains(err.Error(), `in component "etcd"`) {
		t.Errorf("%v", err)
	}
}
