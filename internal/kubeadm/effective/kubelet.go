package effective

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// Kubelet holds the settings of a node's kubelet.
type Kubelet struct {
	Unit   Unit
	Config Fields   // the fields of KubeletConfiguration, from the file, its drop-ins and the flags, with defaults
	Flags  []Flag   // the flags that are no such field
	Unused []string // the usual files with flags that exist, and that the unit does not read
}

// flagFiles are the files in which kubeadm and its packages expect flags of the kubelet.
var flagFiles = [...]string{layout.Kubelet + "/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet"}

// readKubelet reads the kubelet's settings. Drop-ins override the file, and flags override both.
// https://kubernetes.io/docs/tasks/administer-cluster/kubelet-config-file/
func readKubelet(ctx context.Context, source Source) (k Kubelet, err error) {
	if k.Unit, err = readUnit(ctx, source, layout.KubeletService); err != nil {
		return k, err
	}
	flags := ParseFlags(k.Unit.Command)
	main := path.Clean(cmp.Or(flagValue(flags, "config"), layout.KubeletConfig))
	patterns := []string{main}
	if dir := flagValue(flags, "config-dir"); dir != "" {
		patterns = append(patterns, path.Join(dir, "*.conf"), path.Join(dir, "*/*.conf"), path.Join(dir, "*/*/*.conf"))
	}
	files, err := source.Glob(ctx, slices.Concat(patterns, flagFiles[:])...)
	if err != nil {
		return k, err
	}
	if _, ok := files[main]; !ok {
		return k, fmt.Errorf("the kubelet's configuration %q is missing", main)
	}
	for _, file := range flagFiles {
		if !slices.Contains(k.Unit.Environment, file) &&
			strings.Contains(strings.Join(parseEnvironmentFile(string(files[file])), " "), "--") {
			k.Unused = append(k.Unused, file)
		}
		delete(files, file)
	}
	tree := map[string]any{}
	dropIns := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(file string) bool { return file == main })
	for _, file := range append([]string{main}, dropIns...) {
		part, err := ParseYAML(files[file])
		if err != nil {
			return k, fmt.Errorf("%q: %w", file, err)
		}
		config.Merge(tree, part)
	}
	k.Config = KubeletSchema().Resolve(tree)
	k.applyFlags(flags)
	return k, nil
}

// applyFlags sets the field of each flag in k.Config, and adds the other flags to k.Flags.
func (k *Kubelet) applyFlags(flags []Flag) {
	seen := map[Path]bool{}
	for _, f := range flags {
		p := kubeletField(f.Name)
		value, ok := parseFlagValue(KubeletSchema().typeOf(p), f.Value)
		if !ok {
			k.Flags = append(k.Flags, f)
			continue
		}
		for old := range k.Config { // the first such flag replaces the file's value, and later ones add to it
			if !old.Under(p) || seen[p] || p == "featureGates" {
				continue
			}
			if k.Config[old] = "0%"; p != "evictionHard" {
				delete(k.Config, old)
			}
		}
		if list, isList := value.([]any); isList {
			earlier, _ := k.Config[p].([]any)
			value = append(append([]any{}, earlier...), list...)
		}
		seen[p] = true
		k.Config.add(p.Keys(), value)
	}
}

// kubeletField returns the field that a flag of the kubelet sets, or "" if there is none. Most have the flag's name.
// https://github.com/kubernetes/kubernetes/blob/v1.37.3/cmd/kubelet/app/options/options.go
func kubeletField(flag string) Path {
	renamed := map[string]string{
		"anonymous-auth":                               "authentication.anonymous.enabled",
		"authentication-token-webhook":                 "authentication.webhook.enabled",
		"authentication-token-webhook-cache-ttl":       "authentication.webhook.cacheTTL",
		"authorization-mode":                           "authorization.mode",
		"authorization-webhook-cache-authorized-ttl":   "authorization.webhook.cacheAuthorizedTTL",
		"authorization-webhook-cache-unauthorized-ttl": "authorization.webhook.cacheUnauthorizedTTL",
		"client-ca-file":                               "authentication.x509.clientCAFile",
		"contention-profiling":                         "enableContentionProfiling",
		"event-qps":                                    "eventRecordQPS",
		"image-gc-high-threshold":                      "imageGCHighThresholdPercent",
		"image-gc-low-threshold":                       "imageGCLowThresholdPercent",
		"kube-api-content-type":                        "contentType",
		"log-flush-frequency":                          "logging.flushFrequency",
		"logging-format":                               "logging.format",
		"manifest-url":                                 "staticPodURL",
		"minimum-image-ttl-duration":                   "imageMinimumGCAge",
		"pod-manifest-path":                            "staticPodPath",
		"pod-max-pids":                                 "podPidsLimit",
		"registry-qps":                                 "registryPullQPS",
		"reserved-cpus":                                "reservedSystemCPUs",
		"rotate-server-certificates":                   "serverTLSBootstrap",
		"v":                                            "logging.verbosity",
	}
	if field, ok := renamed[flag]; ok {
		return PathOf(strings.Split(field, ".")...)
	}
	for field := range KubeletSchema().structs[KubeletSchema().root] {
		if strings.EqualFold(field, strings.ReplaceAll(flag, "-", "")) {
			return Path(field)
		}
	}
	return ""
}

// parseFlagValue converts the text of a flag to a value of the type t. It fails for nil, and for lists of objects.
func parseFlagValue(t reflect.Type, text string) (value any, ok bool) {
	items := strings.FieldsFunc(text, func(c rune) bool { return c == ',' })
	switch {
	case t == nil:
		return nil, false
	case t.Kind() == reflect.Pointer:
		return parseFlagValue(t.Elem(), text)
	case t.Kind() == reflect.String || strings.HasSuffix(t.Name(), "Duration"):
		return text, true
	case t.Kind() == reflect.Bool:
		on, err := strconv.ParseBool(text)
		return on, err == nil
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
		list := []any{}
		for _, item := range items {
			list = append(list, item)
		}
		return list, true
	case t.Kind() == reflect.Map:
		entries := map[string]any{}
		for _, item := range items {
			key, rest, _ := strings.Cut(strings.Replace(item, "<", "=", 1), "=") // thresholds are signal<amount
			if entries[strings.TrimSpace(key)], ok = parseFlagValue(t.Elem(), strings.TrimSpace(rest)); !ok {
				return nil, false
			}
		}
		return entries, true
	}
	n, err := strconv.ParseInt(text, 0, 64)
	return n, err == nil
}
