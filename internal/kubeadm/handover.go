package kubeadm

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/kubeadm/effective"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Handover is what kubeadm needs to run a cluster that Slipway made. docs/manual/to-kubeadm.md has the steps that use it.
type Handover struct {
	comments []byte
	shared   []byte            // the documents that all nodes have
	kubelets map[string][]byte // by node, the fields that are not shared
}

const configVersion = "kubeadm.k8s.io/v1beta4"

// HandOver converts the desired state of a cluster to kubeadm's configuration. If kubeadm could not run the cluster, the
// error lists all reasons with their remedies. HandOver does no I/O.
func HandOver(in *components.Input, now time.Time) (*Handover, error) {
	if err := refuseHandOver(in); err != nil {
		return nil, err
	}
	cluster, err := clusterConfiguration(in)
	if err != nil {
		return nil, err
	}
	common, own, err := kubeletConfigurations(in)
	if err != nil {
		return nil, err
	}
	h := &Handover{comments: describeHandOver(in, now), kubelets: map[string][]byte{}}
	for _, document := range []map[string]any{cluster, common} {
		text, err := yaml.Marshal(document)
		if err != nil {
			return nil, err
		}
		h.shared = fmt.Appendf(h.shared, "---\n%s", text)
	}
	for name, fields := range own {
		if h.kubelets[name], err = yaml.Marshal(fields); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// Config returns the file for kubeadm's flag --config on n. Comments in it say what is lost, and what must be supplied.
func (h *Handover) Config(n config.Node) []byte {
	return fmt.Appendf(nil, "%sapiVersion: %s\nkind: InitConfiguration\nlocalAPIEndpoint:\n  advertiseAddress: %q\nnodeRegistration:\n  name: %q\n%s",
		h.comments, configVersion, n.Address, n.Name, h.shared)
}

// Resources returns the files that n gets. The last one is [layout.HandedOver].
func (h *Handover) Resources(n config.Node) (files []node.Resource) {
	add := func(path string, content []byte) {
		files = append(files, node.Resource{File: &node.File{Path: path, Mode: 0o600, Content: content}})
	}
	if n.Role != config.LoadBalancer {
		add(layout.KubeadmConfig, h.Config(n))
	}
	if own := h.kubelets[n.Name]; own != nil {
		add(layout.KubeletDropIns+"/node.conf", own)
	}
	add(layout.HandedOver, []byte("This cluster was handed over to kubeadm. While this file exists, Slipway leaves the machine alone.\n"))
	return files
}

// clusterConfiguration returns kubeadm's ClusterConfiguration.
// https://kubernetes.io/docs/reference/config-api/kubeadm-config.v1beta4/
func clusterConfiguration(in *components.Input) (map[string]any, error) {
	c := in.Cluster
	// kubeadm has one set of flags for all control planes, so their API servers cannot bind their own addresses.
	everywhere, copied := *in, *c
	copied.Flags = map[string]map[string]string{}
	maps.Copy(copied.Flags, c.Flags)
	copied.Flags[layout.APIServer] = map[string]string{"bind-address": "0.0.0.0"}
	maps.Copy(copied.Flags[layout.APIServer], c.Flags[layout.APIServer])
	everywhere.Cluster = &copied

	state, err := everywhere.State(c.ControlPlanes()[0])
	if err != nil {
		return nil, err
	}
	programs := map[string]map[string]any{}
	for _, r := range state.Resources {
		name := r.ID().StaticPod()
		if name == "" {
			continue
		}
		var pod corev1.Pod
		if err := yaml.Unmarshal(r.File.Content, &pod); err != nil {
			return nil, fmt.Errorf("read the pod %s: %w", name, err)
		}
		programs[name] = componentOf(&copied, pod)
	}
	programs[layout.APIServer]["certSANs"] = append(append([]string{}, c.PKI.ExtraSANs...), strings.Fields(c.LoadBalancer.Name)...)
	return map[string]any{
		"apiVersion": configVersion, "kind": "ClusterConfiguration",
		"clusterName": c.Name, "kubernetesVersion": "v" + c.Kubernetes, "controlPlaneEndpoint": in.Endpoint(),
		"encryptionAlgorithm": strings.ToUpper(c.PKI.Algorithm),
		"networking": map[string]string{
			"podSubnet": c.Network.PodRange(), "serviceSubnet": config.CommaList(c.Network.ServiceRanges()), "dnsDomain": c.Network.DNS,
		},
		"apiServer": programs[layout.APIServer], "controllerManager": programs[layout.ControllerManager],
		"scheduler": programs[layout.Scheduler], "etcd": map[string]any{"local": programs["etcd"]},
		"dns":   map[string]bool{"disabled": c.NoCoreDNS},
		"proxy": map[string]bool{"disabled": !c.Network.HasProxy()},
	}, nil
}

// argument is a flag in kubeadm's configuration.
type argument struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// componentOf returns the settings with which kubeadm makes a pod like this one of Slipway's.
func componentOf(c *config.Cluster, pod corev1.Pod) map[string]any {
	container := pod.Spec.Containers[0]
	arguments := extraArguments(c, pod.Name, effective.ParseFlags(container.Command))
	if pod.Name == "etcd" {
		if c.ControlPlanes()[0].Address.Is6() { // Slipway's API servers use IPv4's loopback address, and kubeadm's that of IPv6
			arguments = append(arguments, argument{"listen-client-urls", fmt.Sprint("https://[::]:", layout.EtcdClientPort)})
		}
		// kubeadm leaves Slipway's pod in place if its own tag is lower, and reports success.
		return map[string]any{"extraArgs": arguments, "imageTag": container.Image[strings.LastIndexByte(container.Image, ':')+1:]}
	}
	volumes := []map[string]any{}
	add := func(name, path string, kind corev1.HostPathType, isReadOnly bool) {
		volumes = append(volumes, map[string]any{"name": name, "hostPath": path, "mountPath": path, "pathType": kind, "readOnly": isReadOnly})
	}
	for i, m := range container.VolumeMounts {
		if source := pod.Spec.Volumes[i].HostPath; !mountedByKubeadm.MatchString(source.Path) {
			add(m.Name, source.Path, *source.Type, m.ReadOnly)
		}
	}
	for _, a := range arguments {
		if a.Value == encryptionCopy || a.Value == authorizersCopy {
			add(a.Name, a.Value, corev1.HostPathFile, true)
		}
	}
	return map[string]any{"extraArgs": arguments, "extraVolumes": volumes}
}

// The manual copies these files out of the directory of certificates, where they would count as Slipway's.
const (
	encryptionCopy  = layout.Kubernetes + "/encryption.yaml"
	authorizersCopy = layout.Kubernetes + "/authorizers.yaml"
)

var (
	// mountedByKubeadm matches the cluster's certificates, and the CAs of the machine.
	mountedByKubeadm = regexp.MustCompile(`^/etc/(kubernetes/pki|ssl|pki)(/|$)`)
	// droppedFlag matches flags that kubeadm sets only at times, and the check of the kubelets' serving certificates,
	// which nobody will sign.
	droppedFlag = regexp.MustCompile(`^(allocate-node-cidrs|cluster-(cidr|name)|service-cluster-ip-range|initial-cluster.*|` +
		`kubelet-certificate-authority)$`)
)

// extraArguments returns those flags of a program that kubeadm does not set by itself, or that the cluster file changes.
func extraArguments(c *config.Cluster, program string, flags []effective.Flag) []argument {
	stock := kubeadmFlags(&reading{Observed: new(Observed)}, program, config.Node{})
	hasAuthorizers := slices.ContainsFunc([]string{flagfile.Authorization, flagfile.AuthorizationPolicy, flagfile.AuthorizationWebhook},
		func(flag string) bool { return c.HasFile(layout.APIServer, flag) })
	arguments := []argument{}
	for _, f := range flags {
		_, isStock := stock[f.Name]
		_, isDeclared := c.Flags[program][f.Name]
		switch {
		case f.Value == pki.EncryptionPath:
			arguments = append(arguments, argument{f.Name, encryptionCopy})
		case f.Value == access.AuthorizationPath && hasAuthorizers:
			arguments = append(arguments, argument{f.Name, authorizersCopy})
		case f.Value == access.AuthorizationPath, droppedFlag.MatchString(f.Name):
		case !isStock, isDeclared, f.Name == issuerFlag && len(c.AcceptedIssuers()) > 1:
			arguments = append(arguments, argument{f.Name, f.Value})
		}
	}
	return arguments
}

// kubeletConfigurations returns the fields that all kubelets have in common, and by node the others, if there are any.
func kubeletConfigurations(in *components.Input) (common map[string]any, own map[string]map[string]any, _ error) {
	own = map[string]map[string]any{}
	for _, n := range slices.Concat(in.Cluster.ControlPlanes(), in.Cluster.Workers()) {
		fields, err := in.KubeletConfig(n)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", n.Name, err)
		}
		maps.DeleteFunc(fields, func(name string, value any) bool {
			return setByKubeadm.MatchString(name) || value == "0s" || name == "address" && value == n.Address.String()
		})
		fields["rotateCertificates"] = true
		own[n.Name] = fields
		if common == nil {
			common = maps.Clone(fields)
		}
		maps.DeleteFunc(common, func(name string, value any) bool { return !reflect.DeepEqual(fields[name], value) })
	}
	for name, fields := range own {
		maps.DeleteFunc(fields, func(field string, _ any) bool {
			return common[field] != nil && field != "apiVersion" && field != "kind"
		})
		if len(fields) == 2 { // only those two
			delete(own, name)
		}
	}
	return common, own, nil
}

// setByKubeadm matches the fields of a kubelet for which kubeadm has its own way.
var setByKubeadm = regexp.MustCompile(`^(tls(Cert|PrivateKey)File|serverTLSBootstrap|registerWithTaints|containerRuntimeEndpoint)$`)
