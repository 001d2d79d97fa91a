package preflight

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// clusterWith loads a cluster of a control plane and a worker. The blocks begin on line 2 of its file.
func clusterWith(t *testing.T, version, blocks string) *config.Cluster {
	t.Helper()
	text := "\n" + blocks + `
cluster "prod" { kubernetes = "` + version + `" }
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
  labels  = { size = "large" }
}`
	c, err := config.Read("cluster.hcl", config.LoadOptions{Text: []byte(text), NoSSH: true})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFields(t *testing.T) {
	const (
		proxy   = `component "kube-proxy"`
		runtime = `plugins = { "io.containerd.cri.v1.runtime" = `
	)
	for _, test := range []struct{ block, config, want string }{
		{"kubelet", `serializeImagePulls = false, registryPullQPS = 0, podPidsLimit = -1, maxPods = null`, ""},
		{"kubelet", `kind = "KubeletConfiguration", readOnlyPort = 0, authentication = { anonymous = { enabled = false } }`, ""},
		{"kubelet", `reservedMemory = [{ numaNode = 0, limits = { memory = "1Gi" } }], evictionHard = { "memory.available" = "100%" }`, ""},
		{"kubelet", `serialiseImagePulls = false`, `Did you mean "serializeImagePulls"?`},
		{"kubelet", `swapBehavior = "LimitedSwap"`, `Did you mean memorySwap.swapBehavior?`},
		{"kubelet", `reservedMemory = [{ numanode = 0 }]`, `Did you mean "numaNode"?`},
		{"kubelet", `maxPods = "many"`, "a whole number"},
		{"kubelet", `maxPods = 3000000000`, "to 2147483647"},
		{"kubelet", `failSwapOn = "false"`, "true or false"},
		{"kubelet", `reservedSystemCPUs = 0`, "a text in quotes"},
		{"kubelet", `imageMaximumGCAge = "7d"`, "a duration"},
		{"kubelet", `clusterDNS = "169.254.20.10"`, "a list"},
		{"kubelet", `clusterDNS = ["dns"]`, "no IP address"},
		{"kubelet", `clusterDNS = ["fd00::a%eth0"]`, "no IP address"},
		{"kubelet", `authentication = false`, "a map"},
		{"kubelet", `cpuManagerPolicy = "statik"`, `Did you mean "static"?`},
		{"kubelet", `systemReserved = { memory = "4GB" }`, "no amount"},
		{"kubelet", `systemReserved = { memory = "1e999999999" }`, "no amount"},
		{"kubelet", `kubeReserved = { cpus = "1" }`, `Did you mean "cpu"?`},
		{"kubelet", `evictionSoft = { "memory.availble" = "1Gi" }`, `Did you mean "memory.available"?`},
		{"kubelet", `reservedSystemCPUs = "0-99999999999"`, "no list of CPUs"},
		{"kubelet", `featureGates = { NoSuchGate = true }`, "no feature gate NoSuchGate"},
		{"kubelet", `readOnlyPort = 10255`, "cannot be 10255"},
		{"kubelet", `authentication = { anonymous = { enabled = true } }`, "strangers"},
		{"kubelet", `staticPodURLHeader = { a = ["b"] }`, "cannot be set"},
		{"kubelet", `tlsCipherSuites = ["TLS_RSA_WITH_RC4_128_SHA"]`, "insecure"},
		{"kubelet", `tlsCipherSuites = ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]`, "HTTP/2"},
		{"kubelet", `cgroupRoot = "/", cpuManagerPolicy = "", featureGates = { RotateKubeletServerCertificate = true }`, ""},
		{"kubelet", `featureGates = { AllBeta = false }`, "serving certificate"},
		{"kubelet", `evictionHard = { "nodefs.available" = "0%" }, evictionMinimumReclaim = { "memory.available" = "0Mi" }`, ""},
		{"kubelet", `evictionHard = { "memory.available" = "0Mi" }`, "more than 0"},
		{"kubelet", `evictionMinimumReclaim = { "nodefs.available" = "0%" }`, "more than 0"},
		{"kubelet", `qosReserved = { memory = "1Gi" }`, "no share"},
		{"containerd", `debug = { level = "" }, grpc = { address = "/run/containerd/containerd.sock" }`, ""},
		{"containerd", runtime + `{ containerd = { runtimes = { runc = { runtime_path = "/tmp/shim" } } } } }`, "cannot be set"},
		{"containerd", `plugins = { "io.containerd.shim.v1.manager" = { env = ["LD_PRELOAD=/tmp/x"] } }`, "cannot be set"},
		{"kubelet", `providerID = "x"`, "cloud controller"},
		{proxy, `ipvs = { strictARP = true }, metricsBindAddress = "0.0.0.0:10249"`, ""},
		{proxy, `ipvs = { strictArp = true }`, `Did you mean "strictARP"?`},
		{"kubelet", `clusterDomain = "cluster.local"`, ""},
		{"kubelet", `staticPodPath = ""`, `cannot be ""`},
		{proxy, `mode = "ipvs"`, "network { proxy"},
		{"containerd", runtime + `{ enable_unprivileged_ports = false } }, debug = { level = "warn" }`, ""},
		{"containerd", runtime + `{ containerd = { default_runtime_name = "a", runtimes = { a = { options = { B = 1 } } } } } }`, ""},
		{"containerd", runtime + `{ containerd = { default_runtime_name = "nvidia" } } }`, `cp-1 has no runtime "nvidia"`},
		{"containerd", runtime + `{ containerd = { runtimes = { runc = { options = { systemdcgroup = false } } } } } }`, "cannot be set"},
		{"containerd", `plugins = { "io.containerd.grpc.v1.cri" = { enable_selinux = true } }`, `plugins."io.containerd.cri.v1.runtime".enable_selinux`},
		{"containerd", `plugins = { "io.containerd.cri.v1.images" = { registry = { configs = { a = { auth = { auth = "x" } } } } } }`, "registry block"},
		{"containerd", `plugins = { "io.containerd.cri.v1.images" = { image_pull_progress_timeout = "5" } }`, "no duration"},
		{"containerd", `grpc = { tcp_address = "0.0.0.0:1" }`, "root on the node"},
		{"containerd", `grpc = { max_send_message_size = 16 }`, "at least 16777216"},
		{"containerd", `grpc = { max_recv_message_size = 16 }`, "at least 16777216"},
		{"containerd", `grpc = { max_recv_message_size = 16777216 }`, ""},
		{"containerd", `disabled_plugins = ["io.containerd.grpc.v1.cri"]`, "needs that plugin"},
	} {
		c := clusterWith(t, kubeversion.Default(), test.block+" {\nconfig = {\n"+test.config+"\n}\n}")
		found, err := RefusedFlags(c)
		switch {
		case err != nil:
			t.Fatal(err)
		case test.want == "" && len(found) == 0:
		case test.want == "" || len(found) != 1 || !strings.Contains(found[0].Detail, test.want) || found[0].At.Start.Line != 4:
			t.Errorf("%s: got %+v, want %q on line 4", test.config, found, test.want)
		}
	}
}

// Each known version has a table, and a field that it lacks is refused for it.
func TestFieldsOfLaterVersions(t *testing.T) {
	newest, err := kubeflags.Fields(kubeflags.Kubelet, kubeversion.MinorOf(kubeversion.Default()))
	if err != nil {
		t.Fatal(err)
	}
	for _, minor := range kubeversion.Known() {
		shape, err := kubeflags.Fields(kubeflags.Kubelet, kubeversion.MinorOf(minor.Newest))
		if err != nil || shape == nil {
			t.Fatalf("%s has no table (%v): run make flags", minor.Newest, err)
		}
		for name := range newest.(map[string]any) {
			if shape.(map[string]any)[name] != nil {
				continue
			}
			found, err := RefusedFlags(clusterWith(t, minor.Newest, "kubelet {\nconfig = { "+name+" = 1 }\n}"))
			if err != nil || len(found) != 1 || found[0].Summary != "Field of a later version" {
				t.Errorf("%s in %s: got %+v, %v", name, minor.Newest, found, err)
			}
		}
	}
}

func TestKubeletSettingsFitTheMachine(t *testing.T) {
	for fields, want := range map[string]string{
		`cpuManagerPolicy = "static", reservedSystemCPUs = "0"`:                                              "",
		`failSwapOn = false, memorySwap = { swapBehavior = "LimitedSwap" }`:                                  "",
		`cpuManagerPolicy = "static"`:                                                                        "needs a reserved CPU",
		`reservedSystemCPUs = "2-3"`:                                                                         "the machine has the CPUs 0-1",
		`systemReserved = { cpu = "1500m" }, kubeReserved = { cpu = "0.5" }`:                                 "no pod would fit",
		`systemReserved = { memory = "650Mi" }`:                                                              "take 750 MiB",
		`evictionSoft = { "memory.available" = "200Mi" }`:                                                    "no grace period",
		`memorySwap = { swapBehavior = "LimitedSwap" }`:                                                      "apply turns swap off",
		`memoryManagerPolicy = "Static"`:                                                                     "104857600 bytes",
		`memoryManagerPolicy = "Static", reservedMemory = [{ numaNode = 0, limits = { memory = "100Mi" } }]`: "",
	} {
		c := cluster()
		c.Nodes[1].Labels = map[string]string{"size": "large"}
		c.Kubelet = clusterWith(t, kubeversion.Default(), "kubelet \"large\" {\nnodes = { size = \"large\" }\nconfig = {"+fields+"}\n}").Kubelet
		c.Kubelet.NoReserve = true
		machines := fit(c)
		machines[1].Facts.OnlineCPUs = "0-1"
		found := Check(c, ours, machines)
		if want == "" && len(found) == 0 {
			continue
		}
		if want == "" || len(found) != 1 || found[0].Node != "w-1" || found[0].Warning || !strings.Contains(found[0].What, want) {
			t.Errorf("%s: got %+v, want %q about w-1", fields, found, want)
		}
	}
}
