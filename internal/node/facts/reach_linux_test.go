package facts

import (
	"fmt"
	"net"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestServersOfTheMachine(t *testing.T) {
	m := nodetest.New(t)
	for path, text := range map[string]string{
		"/etc/resolv.conf":                    "# nameserver 10.9.9.9\nnameserver 127.0.0.53\n",
		systemdResolvConf:                     "nameserver 10.96.5.5\nnameserver fe80::1%2\n",
		"/etc/systemd/resolved.conf.d/a.conf": "[Resolve]\n#DNS=10.9.9.9\nDNS=10.1.0.1:853#dns [fd00::1]:53%eth0\n",
		"/etc/dnsmasq.d/corp":                 "server=/corp/10.1.0.2#5353\n",
		"/etc/unbound/unbound.conf":           "forward-zone:\n  forward-addr: 10.1.0.3@853\n",
		"/etc/chrony/sources.d/site.sources":  "server time iburst\npool pool.example\n",
		"/etc/systemd/timesyncd.conf":         "[Time]\nNTP=10.2.0.1 10.2.0.2\n#FallbackNTP=other\n",
		"/etc/fstab":                          "UUID=1 / ext4 defaults 0 1\n[fd00::3]:/a /a nfs4 ro\n#old:/b /b nfs ro\n//files/c /c cifs ro\n",
		"/etc/environment":                    "https_proxy=\"http://user:secret@10.4.0.1:3128/\"\nno_proxy=a\n",
		"/etc/apt/apt.conf.d/90proxy":         "Acquire::http::Proxy \"http://cache:3142\";\n// Acquire::http::Proxy \"http://old\";\n",
	} {
		nodetest.Write(t, m, path, text)
	}
	var got []string
	for _, s := range newSettings(m, nil).servers() {
		got = append(got, fmt.Sprint(s.Kind, " ", s.Host, " ", s.Source))
	}
	want := []string{
		"nameserver 127.0.0.53 /etc/resolv.conf",
		"nameserver 10.96.5.5 " + systemdResolvConf,
		"nameserver fe80::1 " + systemdResolvConf,
		"nameserver 10.1.0.1 /etc/systemd/resolved.conf.d/a.conf",
		"nameserver fd00::1 /etc/systemd/resolved.conf.d/a.conf",
		"nameserver 10.1.0.2 /etc/dnsmasq.d/corp",
		"nameserver 10.1.0.3 /etc/unbound/unbound.conf",
		"time server time /etc/chrony/sources.d/site.sources",
		"time server 10.2.0.1 /etc/systemd/timesyncd.conf",
		"time server 10.2.0.2 /etc/systemd/timesyncd.conf",
		"file server fd00::3 /etc/fstab",
		"file server files /etc/fstab",
		"proxy 10.4.0.1 /etc/environment",
		"proxy cache /etc/apt/apt.conf.d/90proxy",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestSSHClientBehindSudo(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/30/environ", "SUDO_USER=a\x00")
	nodetest.Write(t, m, "/proc/30/status", "Name:\tslipway\nPPid:\t20\n")
	nodetest.Write(t, m, "/proc/20/environ", "A=b\x00SSH_CONNECTION=fd00::7 5000 fd00::11 22\x00")
	if got := sshClient(m, 30); len(got) != 1 || got[0].Host != "fd00::7" {
		t.Errorf("got %+v, want fd00::7", got)
	}
	if got := sshClient(m, 40); got != nil {
		t.Errorf("without a session: got %+v, want none", got)
	}
}

func TestEndpointInHostsFile(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	const pod = "/var/lib/kubelet/pods/1/"
	for name, c := range map[string]struct{ hosts, declared, container, want string }{
		"nothing listens":            {hosts: "127.0.1.1 own API. # b\n#127.0.0.1 api\n", want: "[127.0.1.1] accepts: false, stale: false"},
		"a load balancer listens":    {hosts: "127.0.0.1 api\n", want: "[127.0.0.1] accepts: true, stale: false"},
		"the cluster file has one":   {hosts: "127.0.1.1 api\n", declared: "127.0.0.1 api\n", want: "[127.0.0.1] accepts: true, stale: false"},
		"kube-proxy has another one": {hosts: "127.0.0.1 api\n", container: "kube-proxy", want: "[127.0.0.1] accepts: true, stale: true"},
		"kube-proxy has the same":    {hosts: "127.0.1.1 api\n", container: "kube-proxy", want: "[127.0.1.1] accepts: false, stale: false"},
		"a user's pod has another":   {hosts: "127.0.0.1 api\n", container: "web", want: "[127.0.0.1] accepts: true, stale: false"},
	} {
		m, declared := nodetest.New(t), map[string][]byte{}
		nodetest.Write(t, m, node.HostsFile, c.hosts)
		if c.declared != "" {
			declared[node.HostsFile] = []byte(c.declared)
		}
		if c.container != "" {
			nodetest.Write(t, m, pod+"containers/"+c.container+"/log", "")
			nodetest.Write(t, m, pod+"etc-hosts", "# Kubernetes-managed hosts file (host network).\n127.0.1.1 api\n")
		}
		l, err := newSettings(m, declared).examineEndpoint(t.Context(), "api:"+port)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s accepts: %t, stale: %t", l.Addresses, l.Accepts, l.StalePods); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestChangedEndpoint(t *testing.T) {
	m := nodetest.New(t)
	s := newSettings(m, nil)
	if s.usesOtherEndpoint("api:6443") {
		t.Error("a machine without kube-proxy has another endpoint")
	}
	nodetest.Write(t, m, "/var/lib/kubelet/pods/1/volumes/kubernetes.io~configmap/config/kubeconfig.conf", "    server: https://api:6443\n")
	for endpoint, want := range map[string]bool{"api:6443": false, "api:644": true, "other:6443": true} {
		if got := s.usesOtherEndpoint(endpoint); got != want {
			t.Errorf("%s: got %t, want %t", endpoint, got, want)
		}
	}
}
