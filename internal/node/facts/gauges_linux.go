package facts

import (
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// ReadKernelGauges returns the usage of memory, process IDs and connection tracking entries. A Total is 0 where the
// kernel has no such limit.
func ReadKernelGauges(m machine.Machine) []node.Gauge {
	total, available := number(m.Field("/proc/meminfo", "MemTotal:"))<<10, number(m.Field("/proc/meminfo", "MemAvailable:"))<<10
	_, threads, _ := strings.Cut(m.FirstLine("/proc/loadavg"), "/")
	sysctl := func(name string) int64 { return number(m.FirstLine("/proc/sys/" + name)) }
	return []node.Gauge{
		{Kind: node.Memory, Used: total - available, Total: total},
		{Kind: node.PIDs, Used: number(threads), Total: min(sysctl("kernel/pid_max"), sysctl("kernel/threads-max"))},
		{Kind: node.Conntrack, Used: sysctl("net/netfilter/nf_conntrack_count"),
			Total: sysctl("net/netfilter/nf_conntrack_max")},
	}
}

// number is the first word of text; 0 if that is no number.
func number(text string) int64 {
	word, _, _ := strings.Cut(text, " ")
	n, _ := strconv.ParseInt(word, 10, 64)
	return n
}
