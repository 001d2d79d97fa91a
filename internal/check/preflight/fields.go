package preflight

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/cpuset"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// fieldJudge checks the fields of one overlay against the tables of its program.
type fieldJudge struct {
	flagJudge
	overlay  config.Overlay
	findings []FlagFinding
}

// checkFields checks the overlays of c: the names and types of their fields in c's version of Kubernetes, protected
// fields, feature gates, and some values. The programs of the bundle check the other values.
func checkFields(c *config.Cluster) (found []FlagFinding, err error) {
	programs := map[string]config.Overlays{
		kubeflags.Kubelet: c.Kubelet.Overlays, kubeflags.KubeProxy: c.KubeProxy, kubeflags.Containerd: c.Containerd,
	}
	for _, program := range slices.Sorted(maps.Keys(programs)) {
		for _, o := range programs[program] {
			j := fieldJudge{flagJudge: flagJudge{program: program}, overlay: o}
			if j.releases, j.now, err = releasesOf(program, c.Kubernetes); err != nil {
				return nil, err
			}
			if err := j.check(c); err != nil {
				return nil, err
			}
			found = append(found, j.findings...)
		}
	}
	return found, nil
}

func (j *fieldJudge) check(c *config.Cluster) error {
	shape, err := kubeflags.Fields(j.program, kubeversion.MinorOf(c.Kubernetes))
	if err != nil {
		return err
	}
	newest, err := kubeflags.Fields(j.program, kubeversion.MinorOf(kubeversion.Default()))
	if err != nil {
		return err
	}
	if shape == nil || j.now < 0 {
		j.add(nil, warned("the fields of %s are not checked: this slipway does not know Kubernetes %s", j.program, c.Kubernetes))
	} else {
		j.checkShape(nil, j.overlay.Config, shape, newest)
	}
	wellTyped := len(j.findings) == 0
	for path, value := range kubeflags.Leaves(j.overlay.Config) {
		if refusal := kubeflags.FieldRefusal(j.program, path, value); refusal != "" {
			j.add(path, refused("Protected field", "%s", refusal))
		} else if !wellTyped { // the other checks rely on the types
			continue
		} else if path[0] == "featureGates" {
			j.add(path, j.gate(kubeflags.GateSetting{Gate: path[1], Value: fmt.Sprint(value)}, false))
		} else if problem := valueProblem(c, j.program, j.overlay, path, value); problem != "" {
			j.add(path, refused("Bad value", "%s of %s: %s", kubeflags.FieldName(path), j.program, hclfile.EndSentence(problem)))
		}
	}
	return nil
}

// add records findings about the field at path.
func (j *fieldJudge) add(path []string, findings []FlagFinding) {
	for _, f := range findings {
		f.At = j.overlay.Positions.At(path...)
		j.findings = append(j.findings, f)
	}
}

// checkShape checks that value, which is at path, has the shape. newest is the shape of the whole file in the newest
// known version.
func (j *fieldJudge) checkShape(path []string, value any, shape, newest kubeflags.Shape) {
	expected := ""
	switch shape := shape.(type) {
	case map[string]any:
		fields, ok := value.(map[string]any)
		if !ok {
			expected = "a map, such as { name = … }"
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			inner := append(slices.Clone(path), name)
			if field := cmp.Or(shape[name], shape["*"]); field != nil {
				j.checkShape(inner, fields[name], field, newest)
			} else {
				j.add(inner, j.unknownField(inner, slices.Sorted(maps.Keys(shape)), newest))
			}
		}
	case []any:
		items, ok := value.([]any)
		if !ok {
			expected = "a list, such as [ … ]"
		}
		for _, item := range items {
			j.checkShape(path, item, shape[0], newest)
		}
	case string:
		expected = expectedValue(shape, value)
	}
	if expected != "" {
		j.add(path, refused("Wrong type", "%s of %s must be %s.", kubeflags.FieldName(path), j.program, expected))
	}
}

// unknownField returns the finding about a field that is not among its valid siblings.
func (j *fieldJudge) unknownField(path, siblings []string, newest kubeflags.Shape) []FlagFinding {
	name, of := kubeflags.FieldName(path), j.of()
	if j.program == kubeflags.Containerd {
		of = j.program
	}
	elsewhere := findField(newest, path[len(path)-1], nil)
	if slices.Contains(elsewhere, name) {
		return refused("Field of a later version", "%s has no field %s yet. Remove it until the cluster is upgraded.", of, name)
	}
	hint := hclfile.Suggest(path[len(path)-1], siblings)
	if hint == "" && len(elsewhere) > 0 {
		hint = " Did you mean " + strings.Join(elsewhere[:min(len(elsewhere), 3)], " or ") + "?"
	}
	return refused("Unknown field", "%s has no field %s.%s", of, name, hint)
}

// findField returns the full names of the fields in shape that are called name. parent is the path of shape.
func findField(shape kubeflags.Shape, name string, parent []string) (found []string) {
	if list, ok := shape.([]any); ok {
		shape = list[0]
	}
	fields, _ := shape.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		path := append(slices.Clone(parent), key)
		if key == name {
			found = append(found, kubeflags.FieldName(path))
		}
		found = append(found, findField(fields[key], name, path)...)
	}
	return found
}

// expectedValue describes the values of a basic [kubeflags.Shape] if value is not one of them, and otherwise returns "".
func expectedValue(shape string, value any) string {
	text, isText := value.(string)
	number, isWhole := value.(int64)
	_, isFraction := value.(float64)
	_, isBool := value.(bool)
	unless := func(ok bool, expected string) string {
		if ok {
			return ""
		}
		return expected
	}
	switch shape {
	case "any":
		return ""
	case "string":
		return unless(isText, "a text in quotes")
	case "bool":
		return unless(isBool, "true or false, without quotes")
	case "duration":
		_, err := time.ParseDuration(text)
		return unless(err == nil, `a duration, such as "30s" or "24h"`)
	case "quantity":
		return unless(isAmount(fmt.Sprint(value)), `an amount, such as "500Mi"`)
	case "float32", "float64":
		return unless(isWhole || isFraction, "a number, without quotes")
	}
	low, high := int64(math.MinInt64), int64(math.MaxInt64)
	if strings.HasSuffix(shape, "32") {
		low, high = math.MinInt32, math.MaxInt32
	}
	if strings.HasPrefix(shape, "uint") {
		low = 0
	}
	return cmp.Or(unless(isWhole, "a whole number, without quotes"),
		unless(number >= low && number <= high, fmt.Sprintf("from %d to %d", low, high)))
}

// isAmount reports whether text is a quantity that is not negative.
func isAmount(text string) bool {
	if len(text) > 32 || hugeExponent.MatchString(text) { // parsing those takes too long
		return false
	}
	q, err := resource.ParseQuantity(text)
	return err == nil && q.Sign() >= 0
}

var hugeExponent = regexp.MustCompile(`[eE][-+]?[0-9]{3}`)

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
		return `the cluster has no kube-proxy. Remove the block, or proxy = false from the network block`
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
			if a, err := netip.ParseAddr(item.(string)); err != nil || a.Zone() != "" {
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
