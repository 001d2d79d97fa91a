package kubeadm

import (
	"bytes"
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
)

var update = flag.Bool("update", false, "write the golden files")

// found reads the objects in testdata/NAME.yaml as a cluster, after edit has changed their text.
func found(t *testing.T, name string, edit ...string) *Observed {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.Replace(text, []byte("# the tests add kubeadm's\n"), []byte("\n"+kubeadmCorefile(t)), 1)
	for i := 0; i < len(edit); i += 2 {
		if !strings.Contains(string(text), edit[i]) {
			t.Fatalf("%s holds no %q", name, edit[i])
		}
	}
	var objects []runtime.Object
	for _, document := range strings.Split(versiontest.Expand(strings.NewReplacer(edit...).Replace(string(text))), "\n---\n") {
		o, _, err := scheme.Codecs.UniversalDeserializer().Decode([]byte(document), nil, nil)
		if err != nil {
			t.Fatalf("%v:\n%s", err, document)
		}
		objects = append(objects, o)
	}
	f, err := Read(context.Background(), &kube.Client{Typed: fake.NewClientset(objects...)})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// TestExportedFiles holds what is written of clusters to golden files, and each of them to being a file that can be read.
func TestExportedFiles(t *testing.T) {
	for name, edit := range map[string][]string{
		"ha": nil,
		"single": {"cp-2", "w-2", "10.0.0.12", "10.0.0.22", "control-plane: cp-2-is-one", "zone: b", "cp-3", "w-3", "10.0.0.13", "10.0.0.23", "control-plane: cp-3-is-one", "zone: c",
			"controlPlaneEndpoint: api.example.com:6443", "controlPlaneEndpoint: 10.0.0.11:6443"},
		"node-local": {"controlPlaneEndpoint: api.example.com:6443", "controlPlaneEndpoint: 10.0.0.11:6443"},
		"custom": {"maxPods: 0", "maxPods: 200", "mode: \"\"", "mode: ipvs", "encryptionAlgorithm: RSA-2048", "encryptionAlgorithm: RSA-4096", "cache 30 {", "cache 60 {",
			"- --allow-privileged=true", "- --allow-privileged=true\n    - --service-node-port-range=30000-31000\n    - --audit-log-maxage=3", "kubeAPIQPS: 0", "kubeAPIQPS: 90"},
		"login": {"--enable-admission-plugins=NodeRestriction", "--enable-admission-plugins=AlwaysPullImages,NodeRestriction", "- --allow-privileged=true", strings.Join([]string{"- --allow-privileged=true",
			"--oidc-issuer-url=https://id.example.com", "--oidc-client-id=kubernetes", "--oidc-groups-claim=groups", "--oidc-required-claim=hd=example.com", "--oidc-required-claim=a=b", "--runtime-config=api/alpha=true"}, "\n    - ")},
	} {
		c, findings := found(t, "cluster", edit...).Convert()
		if err := Refused(findings); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var text strings.Builder
		for _, f := range findings {
			text.WriteString("# " + f.What + "\n")
		}
		text.Write(config.Write(c))
		if _, err := config.ReadStored(name, []byte(text.String()), config.LoadOptions{Growing: true}); err != nil {
			t.Errorf("%s cannot be read: %v", name, err)
		}
		got, path := versiontest.Mask(text.String()), filepath.Join("testdata", name+".hcl")
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil || string(want) != got {
			t.Errorf("%s (%v):\n%s", path, err, got)
		}
	}
}

// TestRefused breaks one thing after the other, and wants it told with a remedy, and nothing else.
func TestRefused(t *testing.T) {
	for want, edit := range map[string][]string{
		"Kubernetes 1.20.0":                       {"v${DEFAULT_VERSION}", "v1.20.0"},
		"kubelet of w-1 is of version 1.20.2":     {"kubeletVersion: v${DEFAULT_VERSION} # w-1", "kubeletVersion: v1.20.2"},
		"linux on arm64":                          {"architecture: amd64 # w-1", "architecture: arm64"},
		"cri-o://1.30":                            {"containerRuntimeVersion: containerd://2.1.0 # w-1", "containerRuntimeVersion: cri-o://1.30"},
		"its etcd is external":                    {"      local:\n        dataDir: /var/lib/etcd", "      external:\n        endpoints: [\"https://10.0.0.9:2379\"]"},
		"of two families":                         {"podSubnet: 10.244.0.0/16", "podSubnet: 10.244.0.0/16,fd00::/48"},
		"has no podSubnet":                        {"      podSubnet: 10.244.0.0/16\n", ""},
		"--encryption-provider-config=/etc/enc":   {"- --allow-privileged=true", "- --allow-privileged=true\n    - --encryption-provider-config=/etc/enc"},
		"--disable-admission-plugins=PodSecurity": {"- --allow-privileged=true", "- --allow-privileged=true\n    - --disable-admission-plugins=PodSecurity"},
		"--authorization-config=/etc/a":           {"- --allow-privileged=true", "- --allow-privileged=true\n    - --authorization-config=/etc/a"},
		"--secure-port=8443":                      {"- --secure-port=6443", "- --secure-port=8443"},
		"--service-account-issuer=https://x":      {"- --service-account-issuer=https://kubernetes.default.svc.cluster.local", "- --service-account-issuer=https://x"},
		"chooses its pods by other labels":        {"      k8s-app: kube-dns # selector", "      app: dns"},
		"kube-vip (pod kube-vip-cp-1)":            {"controlPlaneEndpoint: api.example.com:6443", "controlPlaneEndpoint: 10.0.0.100:6443", "image: registry.k8s.io/etcd:3.6.6-0", "image: ghcr.io/kube-vip/kube-vip:v1", "name: etcd-cp-1", "name: kube-vip-cp-1"},
		"swap on":                                 {"failSwapOn: true", "failSwapOn: false"},
		"certificates lie in /opt/pki":            {"certificatesDir: /etc/kubernetes/pki", "certificatesDir: /opt/pki"},
	} {
		_, findings := found(t, "cluster", edit...).Convert()
		refused := 0
		for _, f := range findings {
			if !f.Refused {
				continue
			}
			refused++
			if !strings.Contains(f.What, want) || f.Remedy == "" {
				t.Errorf("%s: %+v", want, f)
			}
		}
		if refused != 1 && !strings.Contains(want, "1.20.0") {
			t.Errorf("%s: %d refusals: %+v", want, refused, findings)
		}
	}
}

// TestLoginFlags: people keep their names and groups, as API servers make them of their flags.
func TestLoginFlags(t *testing.T) {
	for claim, prefixes := range map[string]map[string]string{
		"":      {"": "https://x#", "-": "", "corp:": "corp:"},
		"email": {"": "", "-": "", "corp:": "corp:"},
	} {
		for prefix, want := range prefixes {
			f := loginFlags{"issuer-url": {"https://x"}, "client-id": {"a"}, "username-claim": {claim}, "username-prefix": {prefix}}
			if got := f.provider().UsernamePrefix; got != want {
				t.Errorf("claim %q, prefix %q: %q, want %q", claim, prefix, got, want)
			}
		}
	}
	c, findings := found(t, "cluster", "- --allow-privileged=true", "- --allow-privileged=true\n    - --oidc-issuer-url=https://x\n    - --oidc-client-id=a\n    - --oidc-ca-file=/etc/kubernetes/pki/id.pem").Convert()
	if len(c.OIDC) != 1 || c.OIDC[0].CA != "/etc/kubernetes/pki/id.pem" {
		t.Errorf("%+v", c.OIDC)
	}
	if !slices.ContainsFunc(findings, func(f Finding) bool {
		return strings.Contains(f.What, "/etc/kubernetes/pki/id.pem on the control planes: copy it")
	}) {
		t.Errorf("%+v", findings)
	}
}

// TestServersThatDiffer: a file says one thing of all control planes.
func TestServersThatDiffer(t *testing.T) {
	f := found(t, "cluster", "- --allow-privileged=true", "- --allow-privileged=true\n    - --oidc-issuer-url=https://x\n    - --oidc-client-id=a\n    - --runtime-config=api/beta=true")
	i := slices.IndexFunc(f.system, func(p corev1.Pod) bool { return p.Labels["component"] == "kube-apiserver" })
	other := f.system[i].DeepCopy()
	other.Spec.NodeName = "cp-2"
	other.Spec.Containers[0].Command = []string{"kube-apiserver", "--runtime-config=api/alpha=true"}
	f.system = append(f.system, *other)
	_, findings := f.Convert()
	for _, want := range []string{"--runtime-config=api/beta=true on one control plane, and api/alpha=true on another", "people log in to the API server of cp-2 otherwise"} {
		if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Refused && strings.Contains(f.What, want) }) {
			t.Errorf("not refused: %s\n%+v", want, findings)
		}
	}
}

func TestNotKubeadms(t *testing.T) {
	if f := found(t, "cluster", "name: kubeadm-config", "name: other"); f != nil {
		t.Errorf("a cluster without kubeadm's ConfigMap is read as kubeadm's: %+v", f)
	}
}
