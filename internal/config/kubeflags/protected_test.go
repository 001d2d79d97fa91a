package kubeflags

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the golden file")

// known are the flags of a control plane's program in all releases.
func known(t *testing.T, program string) (names []string) {
	t.Helper()
	releases, err := Kubernetes()
	if err != nil {
		t.Fatal(err)
	}
	if program == store {
		for i, r := range releases {
			if releases[i], err = Etcd(r.Version + ".0"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, r := range releases {
		names = append(names, r.FlagNames(program)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TestEveryFlagIsDecided holds the flags that a cluster's file can set to testdata/open.txt. A new release's flags are missing there: look at each, write a
// row for it if a protection, or the rest of the cluster, goes by it, and let -update enter the others.
func TestEveryFlagIsDecided(t *testing.T) {
	var open strings.Builder
	for _, program := range strings.Fields(all) {
		fmt.Fprintf(&open, "%s\n", program)
		for _, name := range known(t, program) {
			switch {
			case judges()[program+" "+name] != nil:
				fmt.Fprintf(&open, "  %s: some values\n", name)
			case Refusal(program, name, "x") == "":
				fmt.Fprintf(&open, "  %s\n", name)
			}
		}
	}
	const golden = "testdata/open.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(open.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), open.String()); diff != "" {
		t.Error(diff)
	}
}

// TestEveryRowIsNeeded: a pattern that no flag matches is misspelt, or of a flag that is no more.
func TestEveryRowIsNeeded(t *testing.T) {
	for _, c := range table() {
		for _, pattern := range strings.Fields(c.flags) {
			found := false
			for _, program := range strings.Fields(c.programs) {
				found = found || slices.ContainsFunc(known(t, program), func(name string) bool { return matches(pattern, name) })
			}
			if !found {
				t.Errorf("no flag of %s is %s", c.programs, pattern)
			}
		}
	}
	for key := range judges() {
		program, name, _ := strings.Cut(key, " ")
		if !slices.Contains(known(t, program), name) {
			t.Errorf("%s has no flag --%s", program, name)
		}
	}
}

// TestProtectionsStay sets what would take away a protection, and beside it what people need.
func TestProtectionsStay(t *testing.T) {
	for _, test := range []struct {
		program, flag, value string
		refused              string // part of the reason, "" where it can be set
	}{
		{server, "enable-admission-plugins", "AlwaysPullImages, DenyServiceExternalIPs", ""},
		{server, "enable-admission-plugins", `"AlwaysPullImages"`, "no name in a list"},
		{server, "disable-admission-plugins", "DefaultStorageClass,DefaultIngressClass", ""},
		{server, "disable-admission-plugins", "DefaultStorageClass,NodeRestriction", "NodeRestriction: only plugins that fill in defaults"},
		{server, "disable-admission-plugins", `"NodeRestriction"`, "no name in a list"}, // which the server would read without its quotes
		{server, "disable-admission-plugins", "PodSecurity", "only plugins that fill in defaults"},
		{server, "admission-control", "AlwaysAdmit", "enable-admission-plugins"},
		{server, "authorization-config", "/etc/kubernetes/pki/authorization.yaml", "files = { authorization-config"},
		{server, "authorization-mode", "AlwaysAllow", "Node and RBAC"},
		{server, "anonymous-auth", "true", "strangers"},
		{server, "oidc-issuer-url", "https://id.example.com", "Use an oidc block"},
		{server, "token-auth-file", "/etc/kubernetes/pki/tokens.csv", "files = { token-auth-file"},
		{server, "requestheader-username-headers", "X-Anything", "believe these headers"},
		{server, "requestheader-uid-headers", "X-Remote-Uid", ""},
		{server, "requestheader-uid-headers", "X-Anything", "X-Remote-Uid"},
		{server, "service-account-lookup", "false", "deleted"},
		{server, "tls-min-version", "VersionTLS10", "VersionTLS12, VersionTLS13"},
		{server, "tls-min-version", "VersionTLS13", ""},
		{server, "tls-cipher-suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_RSA_WITH_RC4_128_SHA", "TLS_RSA_WITH_RC4_128_SHA: it is insecure"},
		{server, "tls-cipher-suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", ""},
		{server, "feature-gates", "CoordinatedLeaderElection=true", ""},
		{server, "feature-gates", "CoordinatedLeaderElection=true,kube:AuthorizeNodeWithSelectors=F", "AuthorizeNodeWithSelectors=F"},
		{server, "feature-gates", "AllBeta=false", "AllBeta"},
		{server, "runtime-config", "api/beta=false,resource.k8s.io/v1beta2=false,storage.k8s.io/v1alpha1=true", ""},
		{server, "runtime-config", "admissionregistration.k8s.io/v1/validatingadmissionpolicies = 0", "stable APIs"},
		{server, "runtime-config", "api/all=false", "stable APIs"},
		{server, "runtime-config", "/v1=false", "stable APIs"},
		{server, "audit-log-path", "", "ends in .log"},
		{server, "audit-log-path", "/var/log/kubernetes/audit/../../../../dev/null", "ends in .log"},
		{server, "audit-log-path", "-", ""},
		{server, "audit-log-path", "/var/log/apiserver/audit.log", ""},
		{server, "audit-log-path", "/home/ann/.ssh/authorized_keys", "ends in .log"},
		{server, "audit-log-path", "/etc/kubernetes/manifests/audit.log", "one for logs"},
		{server, "audit-log-path", "/var/log/audit.log", "one for logs"},
		{server, "audit-log-path", "/audit.log", "one for logs"},
		{server, "audit-log-maxage", "90", ""},
		{server, "etcd-prefix", "/other", "nothing finds them"},
		{server, "profiling", "true", ""},
		{manager, "controllers", "-ttl-after-finished-controller,selinux-warning-controller", ""},
		{manager, "controllers", "*,-tokencleaner", "-tokencleaner: nodes join"},
		{manager, "controllers", "-certificatesigningrequest-signing-controller", "nodes join"},
		{manager, "controllers", "-csrsigning", "nodes join"},
		{manager, "authorization-always-allow-paths", "/healthz,/metrics", ""},
		{manager, "authorization-always-allow-paths", "/*", "/healthz"},
		{manager, "cluster-signing-kubelet-serving-key-file", "/etc/kubernetes/pki/other.key", "authorities"},
		{manager, "master", "http://10.0.0.9:8080", "cannot be set"},
		{scheduler, "bind-address", "0.0.0.0", ""},
		{scheduler, "bind-address", "10.0.0.11", "loopback"},
		{server, "bind-address", "::", ""},
		{server, "bind-address", "127.0.0.1", "Write 0.0.0.0"},
		{store, "listen-metrics-urls", "http://0.0.0.0:2381", ""},
		{store, "listen-metrics-urls", "http://0.0.0.0:2379", "loopback"},
		{scheduler, "leader-elect-lease-duration", "120s", ""},
		{store, "feature-gates", "LeaseCheckpoint=true", ""},
		{store, "feature-gates", "InitialCorruptCheck=false", "InitialCorruptCheck"},
		{store, "client-cert-auth", "false", "only its own authority"},
		{store, "unsafe-no-fsync", "true", "would be lost"},
		{store, "listen-client-urls", "http://0.0.0.0:2379", "cannot be set"},
		{store, "config-file", "/var/lib/etcd/other.yaml", "cannot be set"},
		{store, "heartbeat-interval", "250", ""},
	} {
		switch got := Refusal(test.program, test.flag, test.value); {
		case test.refused == "" && got != "", !strings.Contains(got, test.refused):
			t.Errorf("--%s=%s of %s: %q", test.flag, test.value, test.program, got)
		case test.refused != "" && got == "":
			t.Errorf("--%s=%s of %s is not refused", test.flag, test.value, test.program)
		}
	}
}

func TestAdd(t *testing.T) {
	if got, want := MergeLists("*,bootstrapsigner", " bootstrapsigner, -ttl-controller ,"), "*,bootstrapsigner,-ttl-controller"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
