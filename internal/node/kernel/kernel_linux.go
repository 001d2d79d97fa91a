// Package kernel detects the modules and features of the running kernel, and reads and writes its parameters (sysctls).
package kernel

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
)

// Kernel describes the running kernel. Its methods look up modules and features.
type Kernel struct {
	m       machine.Machine
	Release string // as uname -r prints it
	Modular bool   // it supports loadable modules
}

// Current returns the kernel that the machine runs.
func Current(m machine.Machine) (Kernel, error) {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return Kernel{}, err
	}
	_, err := os.Stat(m.Path("/proc/modules"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Kernel{}, err
	}
	return Kernel{m: m, Release: unix.ByteSliceToString(name.Release[:]), Modular: err == nil}, nil
}

// Has reports whether the module is loaded or built in. On a kernel without loadable modules it tries the feature, and
// assumes true if it has no test for it.
func (k Kernel) Has(module string) bool {
	name := strings.ReplaceAll(module, "-", "_")
	if _, err := os.Stat(k.m.Path("/sys/module", name)); err == nil {
		return true
	}
	if k.BuiltIn(module) {
		return true
	}
	if k.Modular {
		return false
	}
	works, known := k.probe(module)
	return works || !known
}

// BuiltIn reports whether the module is part of the kernel itself.
func (k Kernel) BuiltIn(module string) bool { return k.listed("modules.builtin", module) }

// loadable reports whether modprobe would find the module.
func (k Kernel) loadable(module string) bool { return k.Modular && k.listed("modules.dep", module) }

// hasModuleList reports whether depmod has listed the modules of the running kernel.
func (k Kernel) hasModuleList() bool {
	_, err := os.Stat(k.m.Path("/lib/modules", k.Release, "modules.dep"))
	return err == nil
}

// listed looks for the module's file in one of depmod's lists, whose lines begin with
// "kernel/net/bridge/br_netfilter.ko.xz" and may go on after a colon.
func (k Kernel) listed(list, module string) bool {
	f, err := os.Open(k.m.Path("/lib/modules", k.Release, list))
	if err != nil {
		return false
	}
	defer f.Close()
	want := strings.ReplaceAll(module, "-", "_")
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		file, _, _ := strings.Cut(lines.Text(), ":")
		name, _, _ := strings.Cut(filepath.Base(file), ".ko")
		if strings.ReplaceAll(name, "-", "_") == want {
			return true
		}
	}
	return false
}

// Missing returns the modules, build options and cgroup controllers that a node may need and this kernel cannot
// provide.
func (k Kernel) Missing() []string {
	var out []string
	for _, name := range features {
		if !k.Has(name) && !k.loadable(name) {
			out = append(out, name)
		}
	}
	for _, name := range onDemand {
		if k.Lacks(name) {
			out = append(out, name)
		}
	}
	if k.lacksOption("CONFIG_NF_TABLES_BRIDGE") { // part of the module nf_tables, if at all
		out = append(out, "CONFIG_NF_TABLES_BRIDGE")
	}
	for _, name := range []string{"cpu", "cpuset", "memory", "pids"} {
		if !slices.Contains(k.controllers(), name) {
			out = append(out, "cgroup controller "+name)
		}
	}
	return out
}

// Next returns the release of the newest installed kernel, and the modules of a node that it lacks and k has. It returns ""
// if that is k, or if no link names it, as on Debian and Ubuntu.
func (k Kernel) Next() (release string, missing []string) {
	image, err := os.Readlink(k.m.Path("/boot/vmlinuz"))
	if err != nil {
		image, _ = os.Readlink(k.m.Path("/vmlinuz"))
	}
	next := Kernel{m: k.m, Release: strings.TrimPrefix(path.Base(image), "vmlinuz-"), Modular: true}
	if image == "" || next.Release == k.Release || !next.hasModuleList() {
		return "", nil
	}
	provides := func(k Kernel, module string) bool { return k.BuiltIn(module) || k.loadable(module) }
	for _, module := range slices.Concat(features[:], onDemand[:]) {
		if !provides(next, module) && provides(k, module) {
			missing = append(missing, module)
		}
	}
	return next.Release, missing
}

// Lacks reports whether the kernel is known to have no such module. That is unknown without a module list.
func (k Kernel) Lacks(module string) bool {
	return k.hasModuleList() && !k.Has(module) && !k.loadable(module)
}

// lacksOption reports whether the kernel was compiled without an option. It is false if the kernel's configuration
// cannot be read.
func (k Kernel) lacksOption(name string) bool {
	config, err := os.ReadFile(k.m.Path("/boot", "config-"+k.Release))
	if err != nil {
		config, err = gunzip(k.m.Path("/proc/config.gz"))
	}
	return err == nil && !bytes.Contains(config, []byte("\n"+name+"="))
}

func gunzip(path string) ([]byte, error) {
	packed, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// controllers lists the cgroup controllers that are enabled.
func (k Kernel) controllers() []string {
	if b, err := os.ReadFile(k.m.Path("/sys/fs/cgroup/cgroup.controllers")); err == nil {
		return strings.Fields(string(b))
	}
	var out []string
	b, _ := os.ReadFile(k.m.Path("/proc/cgroups")) // name, hierarchy, number of groups, enabled
	for _, line := range strings.Split(string(b), "\n") {
		if fields := strings.Fields(line); len(fields) == 4 && fields[3] == "1" {
			out = append(out, fields[0])
		}
	}
	return out
}

// features are what nodes may need of their kernel, by the names of the modules that give them. Which of
// them this one needs is the operator's to judge.
var features = [...]string{
	"overlay", "br_netfilter", "bridge", "veth", "nf_conntrack", "nf_tables", "vxlan",
	"ip_vs", "ip_vs_rr", "ip_vs_wrr", "ip_vs_sh", "dummy",
}

// onDemand are the modules that the kernel loads by itself when a rule needs them. Without a module list, as in a
// container, it is unknown whether they are missing.
var onDemand = [...]string{
	"nft_chain_nat", "nft_masq", "nft_numgen", // kube-proxy's nftables mode: translate, choose at random
	"nft_compat", "xt_comment", "xt_conntrack", "xt_nat", "xt_statistic", // iptables in Debian's form, over nftables
	"ip_set", "xt_set", // kube-proxy's ipvs mode
	"nft_ct", "nft_fib_inet", "nft_reject_inet", "nf_conntrack_netlink", // NetworkPolicies
}

// probe tries a feature for real on a kernel without loadable modules. known is false for a
// module that there is no way to try.
func (k Kernel) probe(module string) (works, known bool) {
	switch module {
	case "overlay":
		b, err := os.ReadFile(k.m.Path("/proc/filesystems"))
		return err == nil && slices.Contains(strings.Fields(string(b)), "overlay"), true
	case "br_netfilter":
		_, err := os.Stat(k.m.Path("/proc/sys/net/bridge/bridge-nf-call-iptables"))
		return err == nil, true
	case "bridge":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "probe"}})
		}), true
	case "veth":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "probe"}, PeerName: "peer"})
		}), true
	case "vxlan":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Vxlan{
				LinkAttrs: netlink.LinkAttrs{Name: "probe"}, VxlanId: 1, Port: layout.VXLANPort,
			})
		}), true
	case "nf_tables":
		return worksInNewNetNS(askNftables), true
	case "nf_conntrack":
		_, err := os.Stat(k.m.Path("/proc/sys/net/netfilter/nf_conntrack_max"))
		return err == nil, true
	case "ip_vs":
		return worksInNewNetNS(askIPVS), true
	case "dummy":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Name: "probe"}})
		}), true
	}
	return false, false
}

// worksInNewNetNS runs try in a network namespace of its own, so that the machine's is not touched.
func worksInNewNetNS(try func() error) bool {
	result := make(chan bool)
	go func() {
		defer exit.OnPanic()
		// The thread is never unlocked: it ends with this goroutine, and the namespace with it.
		runtime.LockOSThread()
		result <- unix.Unshare(unix.CLONE_NEWNET) == nil && try() == nil
	}()
	return <-result
}

// NftablesGeneration returns a number that changes with each change of the machine's nftables rules.
func NftablesGeneration() (uint32, error) {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETGEN, 0)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	replies, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil {
		return 0, fmt.Errorf("ask nftables for its generation: %w", err)
	}
	attributes, err := nl.ParseRouteAttrAsMap(replies[0][nl.SizeofNfgenmsg:])
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint32(attributes[unix.NFTA_GEN_ID].Value), nil
}

func askNftables() error {
	_, err := NftablesGeneration()
	return err
}

// askIPVS asks for the family of messages that configures IPVS.
func askIPVS() error {
	_, err := netlink.GenlFamilyGet("IPVS")
	return err
}

// ErrNoParameter means that the kernel does not have the requested parameter.
var ErrNoParameter = errors.New("this kernel has no such parameter")

// ParameterPath returns the file in /proc/sys for a parameter such as net.ipv4.ip_forward. As in sysctl(8), a key with
// a slash before any dot uses slashes as separators.
func ParameterPath(m machine.Machine, key string) string {
	if i := strings.IndexAny(key, "./"); i < 0 || key[i] == '.' {
		key = strings.Map(func(r rune) rune {
			switch r {
			case '.':
				return '/'
			case '/':
				return '.'
			}
			return r
		}, key)
	}
	return m.Path("/proc/sys", path.Clean("/"+key))
}

// ReadParameter returns the value of a kernel parameter, normalized by [NormalizeValue]. The error is [ErrNoParameter]
// if there is no such parameter.
func ReadParameter(m machine.Machine, key string) (string, error) {
	b, err := os.ReadFile(ParameterPath(m, key))
	if errors.Is(err, fs.ErrNotExist) {
		return "", ErrNoParameter
	}
	return NormalizeValue(string(b)), err
}

// NormalizeValue trims the value of a kernel parameter, and replaces each run of white space with one space.
func NormalizeValue(value string) string { return strings.Join(strings.Fields(value), " ") }

// WriteParameter sets a kernel parameter until the next boot.
func WriteParameter(m machine.Machine, key, value string) error {
	f, err := os.OpenFile(ParameterPath(m, key), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value + "\n")
	return errors.Join(err, f.Close())
}
