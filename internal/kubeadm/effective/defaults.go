package effective

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	proxyv1 "k8s.io/kube-proxy/config/v1alpha1"
	kubeletv1 "k8s.io/kubelet/config/v1beta1"
)

// Schema is the type and the defaults of a program's configuration file.
type Schema struct {
	root     reflect.Type
	defaults Fields
	structs  map[reflect.Type]map[string]reflect.Type // the [jsonFields] of root and of all structs below it
}

func newSchema(root reflect.Type, defaults string) Schema {
	s := Schema{root, builtIn(defaults), map[reflect.Type]map[string]reflect.Type{}}
	for pending := []reflect.Type{root}; len(pending) > 0; pending = pending[1:] {
		if t := pending[0]; t.Kind() == reflect.Pointer {
			pending = append(pending, t.Elem())
		} else if s.structs[t] == nil {
			s.structs[t] = jsonFields(t)
			pending = slices.AppendSeq(pending, maps.Values(s.structs[t]))
		}
	}
	return s
}

// KubeletSchema returns the schema of KubeletConfiguration. A default that is missing here does no harm: a file that
// spells it out is then exported with it.
// https://github.com/kubernetes/kubernetes/blob/v1.37.3/pkg/kubelet/apis/config/v1beta1/defaults.go
var KubeletSchema = sync.OnceValue(func() Schema {
	return newSchema(reflect.TypeFor[kubeletv1.KubeletConfiguration](), `{
enableServer: true, address: 0.0.0.0, port: 10250, healthzBindAddress: 127.0.0.1, healthzPort: 10248,
authentication: {anonymous: {enabled: false}, webhook: {enabled: true, cacheTTL: 2m}},
authorization: {mode: Webhook, webhook: {cacheAuthorizedTTL: 5m, cacheUnauthorizedTTL: 30s}},
enableDebuggingHandlers: true, enableSystemLogHandler: true, enableProfilingHandler: true,
enableDebugFlagsHandler: true, streamingConnectionIdleTimeout: 4h,
syncFrequency: 1m, fileCheckFrequency: 20s, httpCheckFrequency: 20s, volumeStatsAggPeriod: 1m,
registerNode: true, nodeStatusUpdateFrequency: 10s, nodeLeaseDurationSeconds: 40, nodeStatusMaxImages: 50,
contentType: application/vnd.kubernetes.protobuf, kubeAPIQPS: 50, kubeAPIBurst: 100, eventRecordQPS: 50,
eventBurst: 100, configMapAndSecretChangeDetectionStrategy: Watch,
registryPullQPS: 5, registryBurst: 10, imageMinimumGCAge: 2m, imageGCHighThresholdPercent: 85,
imageGCLowThresholdPercent: 80, serializeImagePulls: true, nodeStatusReportFrequency: 5m,
containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock", runtimeRequestTimeout: 2m,
cgroupsPerQOS: true, cgroupDriver: cgroupfs, failCgroupV1: true, failSwapOn: true, oomScoreAdj: -999,
cpuManagerPolicy: none, cpuManagerReconcilePeriod: 10s, cpuCFSQuota: true, cpuCFSQuotaPeriod: 100ms,
memoryManagerPolicy: None, topologyManagerPolicy: none, topologyManagerScope: container, memoryThrottlingFactor: 0.9,
seccompDefault: false, mergeDefaultEvictionSettings: false, maxPods: 110, podPidsLimit: -1, maxOpenFiles: 1000000, enforceNodeAllocatable: [pods],
evictionPressureTransitionPeriod: 5m, localStorageCapacityIsolation: true, enableControllerAttachDetach: true,
evictionHard: {memory.available: 100Mi, nodefs.available: 10%, nodefs.inodesFree: 5%, imagefs.available: 15%,
  imagefs.inodesFree: 5%},
hairpinMode: promiscuous-bridge, resolvConf: /etc/resolv.conf, makeIPTablesUtilChains: true,
iptablesMasqueradeBit: 14, iptablesDropBit: 15,
podLogsDir: /var/log/pods, containerLogMaxSize: 10Mi, containerLogMaxFiles: 5, containerLogMaxWorkers: 1,
containerLogMonitorInterval: 10s, volumePluginDir: /usr/libexec/kubernetes/kubelet-plugins/volume/exec/,
crashLoopBackOff: {maxContainerRestartPeriod: 5m}, logging: {format: text, flushFrequency: 5s}}`)
})

// ProxySchema returns the schema of KubeProxyConfiguration.
// https://github.com/kubernetes/kubernetes/blob/v1.37.3/pkg/proxy/apis/config/v1alpha1/defaults.go
var ProxySchema = sync.OnceValue(func() Schema {
	return newSchema(reflect.TypeFor[proxyv1.KubeProxyConfiguration](), `{
mode: iptables, bindAddress: 0.0.0.0, healthzBindAddress: "0.0.0.0:10256", metricsBindAddress: "127.0.0.1:10249",
clientConnection: {contentType: application/vnd.kubernetes.protobuf, qps: 5, burst: 10}, configSyncPeriod: 15m,
iptables: {syncPeriod: 30s, minSyncPeriod: 1s, masqueradeBit: 14, localhostNodePorts: true},
nftables: {syncPeriod: 30s, minSyncPeriod: 1s, masqueradeBit: 14}, ipvs: {syncPeriod: 30s},
conntrack: {maxPerCore: 32768, min: 131072, tcpEstablishedTimeout: 24h, tcpCloseWaitTimeout: 1h},
oomScoreAdj: -999, logging: {format: text, flushFrequency: 5s}}`)
})

// Default returns the value that the program uses where p is not set, or nil if that is a zero.
func (s Schema) Default(p Path) any { return s.defaults[p] }

// Knows reports whether p is a field of the configuration, or a key of one of its maps.
func (s Schema) Knows(p Path) bool { return s.typeOf(p) != nil }

// IsExplicit reports whether a zero at p is a value of its own, and does not select the default. That holds for
// pointers, lists and the entries of maps.
func (s Schema) IsExplicit(p Path) bool {
	keys, t := p.Keys(), s.typeOf(p)
	parent := s.typeOf(PathOf(keys[:len(keys)-1]...))
	return t != nil && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || parent != nil && parent.Kind() == reflect.Map)
}

// typeOf returns the Go type of the value at p, or nil if there is no such field.
func (s Schema) typeOf(p Path) reflect.Type {
	t := s.root
	for _, key := range p.Keys() {
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.Map {
			t = t.Elem()
		} else if t = s.structs[t][key]; t == nil {
			return nil
		}
	}
	return t
}

// jsonFields returns the types of a struct's fields by their names in JSON. It returns none for other types.
func jsonFields(t reflect.Type) map[string]reflect.Type {
	out := map[string]reflect.Type{}
	for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		switch name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ","); {
		case name != "":
			out[name] = t.Field(i).Type
		case t.Field(i).Anonymous:
			maps.Copy(out, jsonFields(t.Field(i).Type))
		}
	}
	return out
}

// Resolve returns the values with which the program runs if its file holds tree. See [Schema.IsExplicit] for zeros.
func (s Schema) Resolve(tree map[string]any) Fields {
	set := Flatten(tree)
	maps.DeleteFunc(set, func(p Path, value any) bool {
		if !s.Knows(p) {
			return value == "" || value == "0s"
		}
		return p == "apiVersion" || p == "kind" || IsZero(value) && !s.IsExplicit(p)
	})
	out := maps.Clone(s.defaults)
	if s.Knows("evictionHard") {
		applyDependentDefaults(out, set, tree["evictionHard"] != nil)
	}
	maps.Copy(out, set)
	return out
}

// applyDependentDefaults changes those of the kubelet's defaults that depend on the fields that are set.
func applyDependentDefaults(defaults, set Fields, hasEviction bool) {
	for p := range defaults {
		if p.Under("evictionHard") && hasEviction && set["mergeDefaultEvictionSettings"] != true {
			defaults[p] = "0%" // turns the signal off
		}
	}
	if frequency, ok := set["nodeStatusUpdateFrequency"]; ok {
		defaults["nodeStatusReportFrequency"] = frequency
	}
	if pulls, _ := set["maxParallelImagePulls"].(int64); pulls > 1 {
		defaults["serializeImagePulls"] = false
	}
}
