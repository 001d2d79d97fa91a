package podnetwork

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/repair"
)

// portmapTimeout ends a run of the plugin that hangs.
const portmapTimeout = time.Minute

// hostPorts puts the rules of host ports back. The CNI plugin portmap writes them once, when a pod starts. hostPorts
// calls it again, with the arguments that the container runtime has saved.
type hostPorts struct {
	results  string // folder in which the runtime keeps the results of CNI plugins; see [hostPorts.listRecords]
	portmap  string // path of the plugin
	nftables bool   // the plugin's backend; otherwise iptables

	records  map[string]sandbox // by the path of the file
	complete bool               // the last pass has left every pod with its rules
	restored []sandbox          // pods whose rules were put back, and that have not ended yet
}

// sandbox is the runtime's record of a pod: https://github.com/containernetworking/cni/blob/v1.3.0/libcni/api.go
type sandbox struct {
	ContainerID, IfName, NetworkName, NetNS string
	CapabilityArgs                          struct{ PortMappings []json.RawMessage }
	Result                                  json.RawMessage

	veth     string // the node's end of the pod's interface
	families []int  // the address families in which it has host ports
}

// repair writes the rules of the running pods again if portmap's shared rules are gone. It ignores the loss of one
// pod's rules, because the runtime deletes those when the pod ends, and deletes the record only later.
func (h *hostPorts) repair(ctx context.Context) error {
	if !h.nftables && usesLegacyNAT() { // portmap's rules may be there, where this image can neither see nor write them
		return nil
	}
	pods, err := h.runningPods()
	if err != nil {
		return err
	}
	if err := h.cleanUp(ctx, pods); err != nil || len(pods) == 0 {
		return err
	}
	shared, table := h.sharedRules()
	var families []int
	for _, pod := range pods {
		families = append(families, pod.families...)
	}
	lost, err := repair.MissingInAny(slices.Compact(slices.Sorted(slices.Values(families))), shared...)
	if err != nil || len(lost) == 0 && h.complete {
		return err
	}
	var failures []error
	for _, pod := range pods {
		own, err := repair.MissingInAny(pod.families, repair.Rule{Table: table, Mentions: pod.ContainerID})
		if len(lost)+len(own) > 0 {
			err = h.restore(ctx, pod)
		}
		failures = append(failures, err)
	}
	err = errors.Join(failures...)
	h.complete = err == nil
	return err
}

// usesLegacyNAT reports whether the legacy iptables has a table nat. The kernel lists its tables only if it has that
// code.
func usesLegacyNAT() bool {
	tables, err := os.ReadFile("/proc/net/ip_tables_names")
	return err == nil && bytes.Contains(tables, []byte("nat\n"))
}

// sharedRules returns the rules that portmap has for any host port, and the table with the rules of each pod.
func (h *hostPorts) sharedRules() (rules []repair.Rule, table string) {
	if h.nftables {
		const table = "cni_hostport"
		return []repair.Rule{{Table: table, Chain: "prerouting"}, {Table: table, Chain: "output"}}, table
	}
	return []repair.Rule{
		{Table: "nat", Chain: "PREROUTING", Mentions: "CNI-HOSTPORT-DNAT"},
		{Table: "nat", Chain: "OUTPUT", Mentions: "CNI-HOSTPORT-DNAT"},
		{Table: "nat", Chain: "POSTROUTING", Mentions: "CNI-HOSTPORT-MASQ"},
	}, "nat"
}

func (h *hostPorts) restore(ctx context.Context, pod sandbox) error {
	klog.Warningf("putting the host ports of the pod sandbox %s back", pod.ContainerID)
	if !slices.ContainsFunc(h.restored, pod.is) {
		h.restored = append(h.restored, pod)
	}
	if err := h.run(ctx, "DEL", pod); err != nil { // ADD would repeat the rules that are left
		return err
	}
	return h.run(ctx, "ADD", pod)
}

// cleanUp deletes the rules of restored pods that have ended. If a pod was ending while it was restored, the runtime
// has not deleted them, and they would hide those of the next pod with that port.
func (h *hostPorts) cleanUp(ctx context.Context, running []sandbox) (failure error) {
	h.restored = slices.DeleteFunc(h.restored, func(pod sandbox) bool {
		if slices.ContainsFunc(running, pod.is) {
			return false
		}
		err := h.run(ctx, "DEL", pod)
		failure = errors.Join(failure, err)
		return err == nil
	})
	return failure
}

func (s sandbox) is(other sandbox) bool { return s.ContainerID == other.ContainerID }

// runningPods returns the pods that have host ports. Records outlive a reboot, so a pod counts only while its veth
// exists. Each record is read once: it does not change, and it holds the pod's annotations, which can be large.
func (h *hostPorts) runningPods() (pods []sandbox, err error) {
	files, err := h.listRecords()
	if err != nil {
		return nil, fmt.Errorf("look for pods with host ports: %w", err)
	}
	records := make(map[string]sandbox, len(files))
	for _, file := range files {
		pod, known := h.records[file]
		if !known {
			if pod, err = readSandbox(file); err != nil {
				// It is being written or removed, or a power cut has damaged it.
				klog.V(2).Infof("%s describes no pod: %v", file, err)
				continue
			}
		}
		records[file] = pod
		if pod.NetworkName != networkName || len(pod.CapabilityArgs.PortMappings) == 0 || pod.veth == "" {
			continue
		}
		if veth, err := findLink(pod.veth); err != nil {
			return nil, err
		} else if veth != nil {
			pods = append(pods, pod)
		}
	}
	h.records = records
	return pods, nil
}

// listRecords returns the paths of the records. A plugin such as Multus calls this network in place of the runtime. It
// keeps those records in a folder of its own, such as /var/lib/cni/multus/results.
func (h *hostPorts) listRecords() ([]string, error) {
	parent, name := filepath.Split(h.results)
	own, err := filepath.Glob(filepath.Join(h.results, "*"))
	delegated, otherErr := filepath.Glob(filepath.Join(parent, "*", name, "*"))
	return append(own, delegated...), errors.Join(err, otherErr)
}

func readSandbox(path string) (pod sandbox, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return sandbox{}, err
	}
	if err := json.Unmarshal(text, &pod); err != nil {
		return sandbox{}, err
	}
	var result struct {
		Interfaces []struct{ Name string } // the bridge, the node's end and the pod's end
		IPs        []struct{ Address netip.Prefix }
	}
	if err = json.Unmarshal(pod.Result, &result); len(result.Interfaces) == 3 {
		pod.veth = result.Interfaces[1].Name
	}
	for _, ip := range result.IPs {
		f := familyOf(ip.Address.Addr())
		if slices.ContainsFunc(pod.CapabilityArgs.PortMappings, func(text json.RawMessage) bool {
			var port struct{ HostIP netip.Addr }
			return json.Unmarshal(text, &port) == nil && (!port.HostIP.IsValid() || familyOf(port.HostIP) == f)
		}) {
			pod.families = append(pod.families, f.af)
		}
	}
	return pod, err
}

// run calls portmap as the runtime does: https://github.com/containernetworking/cni/blob/v1.3.0/SPEC.md#parameters
func (h *hostPorts) run(ctx context.Context, command string, pod sandbox) error {
	config, err := json.Marshal(struct {
		portmapPlugin
		CNIVersion    string          `json:"cniVersion"`
		Name          string          `json:"name"`
		RuntimeConfig any             `json:"runtimeConfig"`
		PrevResult    json.RawMessage `json:"prevResult"`
	}{newPortmap(h.nftables), cniVersion, networkName, pod.CapabilityArgs, pod.Result})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, portmapTimeout)
	defer cancel()
	plugin := exec.CommandContext(ctx, h.portmap)
	plugin.Stdin = bytes.NewReader(config)
	plugin.Env = append(os.Environ(), "CNI_COMMAND="+command, "CNI_CONTAINERID="+pod.ContainerID, "CNI_NETNS="+pod.NetNS,
		"CNI_IFNAME="+pod.IfName, "CNI_PATH="+filepath.Dir(h.portmap))
	if out, err := plugin.CombinedOutput(); err != nil {
		return fmt.Errorf("host ports of the pod sandbox %s: %s %s: %w: %s",
			pod.ContainerID, h.portmap, command, err, out)
	}
	return nil
}
