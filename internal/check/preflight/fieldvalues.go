package preflight

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/cpuset"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// valueProblem returns what is wrong with the value of the field at path, or "". The value has the right type. These are
// the values that upstream's validation accepts, and with which the program or the cluster fails later.
func valueProblem(c *config.Cluster, program string, o config.Overlay, path []string, value any) string {
	switch program {
	case kubeflags.Kubelet:
		return kubeletValueProblem(c, path, value)
	case kubeflags.Containerd:
		return containerdValueProblem(c, o, path, value)
	}
	switch {
	case !c.Network.HasProxy():
		return `the cluster has no kube-proxy. Remove the block, or proxy = "none" from the network block`
	case kubeflags.FieldName(path) == "ipvs.strictARP" && value == false && c.Network.Proxy == "ipvs" && len(c.AddressPools) > 0:
		return "all nodes would answer for the addresses of the address pools. Remove it"
	}
	return ""
}

func kubeletValueProblem(c *config.Cluster, path []string, value any) string {
	if len(path) == 1 && value == "" { // the kubelet's default
		return ""
	}
	text, _ := value.(string)
	key := path[len(path)-1]
	switch path[0] {
	case "cpuManagerPolicy":
		return choiceProblem(text, "none", "static")
	case "memoryManagerPolicy":
		return choiceProblem(text, "None", "Static")
	case "configMapAndSecretChangeDetectionStrategy":
		return choiceProblem(text, "Watch", "Cache", "Get")
	case "systemReserved", "kubeReserved":
		return cmp.Or(choiceProblem(key, "cpu", "memory", "ephemeral-storage", "pid"), amountProblem(text))
	case "containerLogMaxSize":
		return amountProblem(text)
	case "evictionHard", "evictionSoft", "evictionMinimumReclaim":
		return cmp.Or(evictionProblem(path[0], text), choiceProblem(key, config.EvictionSignals()...))
	case "qosReserved":
		if !strings.HasSuffix(text, "%") {
			return fmt.Sprintf(`%q is no share, such as "50%%"`, text)
		}
		return choiceProblem(key, "memory")
	case "evictionSoftGracePeriod":
		return cmp.Or(choiceProblem(key, config.EvictionSignals()...), durationProblem(text))
	case "reservedSystemCPUs":
		if _, ok := parseCPUs(text); !ok {
			return fmt.Sprintf(`%q is no list of CPUs, such as "0" or "0-1,8"`, text)
		}
	case "clusterDNS":
		for _, item := range value.([]any) {
			if _, err := netip.ParseAddr(item.(string)); err != nil {
				return fmt.Sprintf("%q is no IP address", item)
			}
		}
	case "tlsCipherSuites":
		var names []string
		for _, suite := range tls.CipherSuites() {
			names = append(names, suite.Name, strings.Replace(suite.Name, "POLY1305_SHA256", "POLY1305", 1))
		}
		for _, item := range value.([]any) {
			if !slices.Contains(names, item.(string)) {
				return fmt.Sprintf("%q is no cipher suite.%s", item, hclfile.Suggest(item.(string), names))
			}
		}
		forHTTP2 := func(item any) bool { return strings.HasSuffix(item.(string), "_WITH_AES_128_GCM_SHA256") }
		if suites := value.([]any); len(suites) > 0 && !slices.ContainsFunc(suites, forHTTP2) {
			return `the kubelet serves HTTP/2, which needs "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256". Add it`
		}
	case "providerID":
		if c.Cloud == config.OwnCloud {
			return `Slipway's cloud controller sets it. Remove it, or write cloud { provider = "external" }`
		}
	}
	return ""
}

func containerdValueProblem(c *config.Cluster, o config.Overlay, path []string, value any) string {
	text, isText := value.(string)
	switch key := path[len(path)-1]; {
	case isText && text == "" && path[0] != "timeouts" && key != "default_runtime_name": // containerd's default
	case isText && (path[0] == "timeouts" || strings.HasSuffix(key, "_timeout") || strings.HasSuffix(key, "_period")):
		return durationProblem(text)
	case kubeflags.FieldName(path) == "debug.level":
		return choiceProblem(text, "trace", "debug", "info", "warn", "error", "fatal", "panic")
	case key == "default_runtime_name" && text != "runc":
		for _, n := range c.Nodes {
			runtimes, _, _ := unstructured.NestedMap(c.Containerd.For(n), append(slices.Clone(path[:len(path)-1]), "runtimes")...)
			declared := slices.ContainsFunc(c.Runtimes, func(r config.Runtime) bool { return r.Name == text && r.Selects(n) })
			if o.Selects(n) && !declared && runtimes[text] == nil {
				return fmt.Sprintf("%s has no runtime %q. Give this block the same nodes as the runtime block", n.Name, text)
			}
		}
	}
	return ""
}

// evictionProblem returns why the kubelet refuses text as a value in field, or "".
func evictionProblem(field, text string) string {
	if problem := config.ThresholdProblem(text); problem != "" && text != "100%" { // 100% turns a signal off
		return fmt.Sprintf("%q %s", text, problem)
	}
	isZero, isShare := total(100, text) == 0, strings.HasSuffix(text, "%")
	switch isReclaim := field == "evictionMinimumReclaim"; {
	case isZero && isShare && isReclaim:
		return `a share must be more than 0. Write "0"`
	case isZero && !isShare && !isReclaim:
		return `an amount must be more than 0. "0%" turns the signal off`
	}
	return ""
}

func choiceProblem(text string, allowed ...string) string {
	if slices.Contains(allowed, text) {
		return ""
	}
	return fmt.Sprintf("expected %s, and this is %q.%s", hclfile.AnyOf(allowed), text, hclfile.Suggest(text, allowed))
}

func amountProblem(text string) string {
	if isAmount(text) {
		return ""
	}
	return fmt.Sprintf(`%q is no amount, such as "500m" of CPU or "1Gi" of memory`, text)
}

func durationProblem(text string) string {
	if _, err := time.ParseDuration(text); err == nil {
		return ""
	}
	return fmt.Sprintf(`%q is no duration, such as "30s" or "24h"`, text)
}

// parseCPUs parses a list of CPUs, such as 0-1,8. It refuses numbers of more than five digits, whose ranges would fill
// the memory.
func parseCPUs(text string) (cpuset.CPUSet, bool) {
	if len(text) > 4096 || longNumber.MatchString(text) {
		return cpuset.New(), false
	}
	cpus, err := cpuset.Parse(text)
	return cpus, err == nil
}

var longNumber = regexp.MustCompile(`[0-9]{6}`)
