package components

import (
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// controllerManager runs Kubernetes' controllers against this node's own API server; one of all leads.
func (in *Input) controllerManager(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	kubeconfig, mounted, err := in.programKubeconfig(n, pki.ControllerManager)
	if err != nil {
		return nil, err
	}
	pod := staticPod{
		name: layout.ControllerManager, node: n.Name, image: in.Payload.Images["kube"], cpu: "200m",
		mounts:   []mount{{path: layout.PKI}, mounted},
		inputs:   append(in.certFiles(n, pki.ControllerManager), kubeconfig),
		command:  in.flagged(in.controllerManagerCommand(mounted.at, in.signingCertificate())),
		liveness: httpGet(corev1.URISchemeHTTPS, "127.0.0.1", layout.ControllerManagerPort, "/healthz"),
	}
	files, err := in.addFlagFiles(&pod, node.Account{})
	if err != nil {
		return nil, err
	}
	manifest, err := in.manifestOf(pod)
	return append(files, kubeconfig, manifest), err
}

// controllerManagerCommand returns Slipway's own flags. signer is the path of the certificate with which it signs.
func (in *Input) controllerManagerCommand(kubeconfig, signer string) []string {
	c := in.Cluster
	return slices.Concat([]string{
		layout.ControllerManager,
		"--kubeconfig=" + kubeconfig,
		"--authentication-kubeconfig=" + kubeconfig,
		"--authorization-kubeconfig=" + kubeconfig,
		"--bind-address=127.0.0.1",
		"--client-ca-file=" + layout.PKI + "/ca.crt",
		"--requestheader-client-ca-file=" + layout.PKI + "/front-proxy-ca.crt",
		"--root-ca-file=" + layout.PKI + "/ca.crt",
		"--service-account-private-key-file=" + layout.PKI + "/sa.key",
		"--cluster-signing-cert-file=" + signer,
		"--cluster-signing-key-file=" + layout.PKI + "/ca.key",
		"--cluster-name=" + c.Name,
		"--cluster-cidr=" + c.Network.PodRange(),
		"--service-cluster-ip-range=" + config.CommaList(c.Network.ServiceRanges()),
		"--allocate-node-cidrs=" + strconv.FormatBool(c.Network.Pods.IsValid()),
		"--controllers=*,bootstrapsigner,tokencleaner",
		"--use-service-account-credentials=true",
		"--leader-elect=true",
		// A token for each of the forty controllers is asked for one after the other before any of them starts:
		// with the default of 20 requests per second, that alone takes seconds whenever another one leads.
		"--kube-api-qps=100",
		"--kube-api-burst=200",
		"--profiling=false",
	}, in.leaseFlags(layout.ControllerManager), signingDurationFlag(c), profileFlags(c))
}

// profileFlags returns the controller manager's flags of the cluster's profile.
func profileFlags(c *config.Cluster) []string {
	if c.Profile != config.CISProfile {
		return nil
	}
	return []string{"--terminated-pod-gc-threshold=1000"}
}

// leaseFlags returns the timing of the leader election for the controller manager or the scheduler.
//
// A leader exits if it cannot renew its Lease before the deadline, by default 10 seconds. Its successor then reads all
// objects, which slows a busy API server until the successor misses the deadline, too. A longer deadline makes that
// cycle less likely, but controllers pause longer after their leader dies. A limit on the kubelet's crash back-off would
// restart a leader sooner, but would apply to all workloads of the machine.
//
// The result is empty if the cluster file sets any part of the timing, because the values depend on each other.
func (in *Input) leaseFlags(program string) []string {
	for flag := range in.Cluster.Flags[program] {
		if strings.HasPrefix(flag, "leader-elect-") {
			return nil
		}
	}
	if _, set := in.Cluster.Files[program][flagfile.Scheduler]; set {
		doc, _ := flagfile.Parse(in.FlagFiles.Files[program][flagfile.Scheduler].Content) // addFlagFiles reports errors
		election, _ := doc["leaderElection"].(map[string]any)
		if election["leaseDuration"] != nil || election["renewDeadline"] != nil || election["retryPeriod"] != nil {
			return nil
		}
	}
	return []string{"--leader-elect-lease-duration=" + leaseDuration.String(), "--leader-elect-renew-deadline=25s"}
}

// leaseDuration is how long the Lease of a leader lasts by default. Upstream's default is shorter.
const leaseDuration = 30 * time.Second

// ControllerManagerLease returns how long the Lease of the leading controller manager lasts at most.
func ControllerManagerLease(c *config.Cluster) time.Duration {
	declared, err := time.ParseDuration(c.Flags[layout.ControllerManager]["leader-elect-lease-duration"])
	if err != nil { // the flag is not set
		return leaseDuration
	}
	return declared
}
