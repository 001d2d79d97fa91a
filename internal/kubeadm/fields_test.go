package kubeadm

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	proxyv1 "k8s.io/kube-proxy/config/v1alpha1"
	kubeletv1 "k8s.io/kubelet/config/v1beta1"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// sample is one value of one field.
type sample struct {
	keys    []string
	value   any
	isUnset bool // upstream's type cannot tell this value from none
}

// samples returns a zero and another value for each field of t.
func samples(t reflect.Type, keys []string, explicit bool) (out []sample) {
	pair := func(zero, other any) []sample {
		return []sample{{keys, zero, !explicit}, {keys, other, false}}
	}
	switch name := t.Name(); {
	case t.Kind() == reflect.Pointer:
		return samples(t.Elem(), keys, true)
	case name == "Duration" || name == "TimeOrMetaDuration":
		return pair("0s", "7m7s")
	case name == "QuantityValue":
		return pair("0", "7Mi")
	case t.Kind() == reflect.Struct:
		for field := range t.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name != "" {
				out = append(out, samples(field.Type, append(slices.Clone(keys), name), false)...)
			} else if field.Name != "TypeMeta" {
				out = append(out, samples(field.Type, keys, false)...)
			}
		}
		return out
	case t.Kind() == reflect.Map:
		key := "memory"
		if strings.HasPrefix(keys[0], "eviction") {
			key = "memory.available"
		} else if keys[0] == "featureGates" {
			key = "AllAlpha"
		}
		return samples(t.Elem(), append(slices.Clone(keys), key), true)
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
		return []sample{{keys, []any{}, keys[0] != "enforceNodeAllocatable"}, {keys, []any{"10.7.7.7"}, false}}
	case t.Kind() == reflect.Slice:
		item := samples(t.Elem(), []string{"item"}, false)[1]
		if len(item.keys) == 1 {
			return []sample{{keys, []any{item.value}, false}}
		}
		return []sample{{keys, []any{map[string]any{item.keys[1]: item.value}}, false}}
	case t.Kind() == reflect.Bool:
		return pair(false, true)
	case t.Kind() == reflect.String:
		return pair("", "7")
	}
	return pair(int64(0), int64(7))
}

// TestNoFieldVanishes sets each field of upstream's two types, one by one. Its value must be in the file that Slipway
// renders from the exported cluster file, or else a finding must name the field.
func TestNoFieldVanishes(t *testing.T) {
	t.Parallel()
	stock := found(t, "kube-flannel-ds", "calico-node")
	stock.live, stock.nodes, stock.deployments = stock.live[:1], stock.nodes[:1], nil
	node := stock.Machines["cp-1"]
	node.StaticPods = nil
	for program, root := range map[string]reflect.Type{
		"kubelet":    reflect.TypeFor[kubeletv1.KubeletConfiguration](),
		"kube-proxy": reflect.TypeFor[proxyv1.KubeProxyConfiguration](),
	} {
		count := map[string]int{}
		for _, s := range samples(root, nil, false) {
			f, machine, schema := *stock, *node, effective.ProxySchema()
			f.Machines = map[string]*effective.Machine{"cp-1": &machine}
			change := effective.Fields{effective.PathOf(s.keys...): s.value}.Tree()
			if program == "kubelet" {
				schema, machine.Kubelet = effective.KubeletSchema(), kubeletWith(t, stock.kubelet, change)
			} else {
				f.proxy = map[string]any{}
				config.Merge(f.proxy, stock.proxy)
				config.Merge(f.proxy, change)
			}
			outcome := outcomeOf(t, &f, program, schema, s)
			if count[outcome]++; outcome == "vanished" {
				t.Errorf("%s: %s = %#v vanishes", program, strings.Join(s.keys, "."), s.value)
			}
		}
		if t.Log(program, count); count["exported"] < 2*count["reported"] {
			t.Errorf("%s: most fields should be exported: %v", program, count)
		}
	}
}

// kubeletWith reads a kubelet whose file has the fields of base and of change.
func kubeletWith(t *testing.T, base, change map[string]any) effective.Kubelet {
	tree := map[string]any{}
	config.Merge(tree, base)
	config.Merge(tree, change)
	m, err := effective.Read(t.Context(), smallDisk{disk{layout.KubeletConfig: effective.Format(tree)}}, false)
	if err != nil {
		t.Fatal(err)
	}
	return m.Kubelet
}

// smallDisk spares the time for parsing containerd's defaults.
type smallDisk struct{ disk }

func (smallDisk) ContainerdDefaults(context.Context, string) ([]byte, error) { return nil, nil }

func outcomeOf(t *testing.T, f *Observed, program string, schema effective.Schema, s sample) string {
	export, name := f.Convert(""), strings.Join(s.keys, ".")
	for _, finding := range export.Findings {
		switch {
		case finding.Refused && (strings.Contains(finding.What, name) || name == "mode" || name == "cgroupDriver"):
			return "refused"
		case finding.Refused:
			t.Fatalf("%s: %v", name, finding)
		case finding.Loss == program+"."+name:
			return "reported"
		}
	}
	c, err := f.complete(export.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	in := &components.Input{Cluster: c, Facts: f.facts()}
	rendered, err := in.KubeProxyConfig()
	if program == "kubelet" {
		rendered, err = in.KubeletConfig(c.Nodes[0])
	}
	if err != nil {
		t.Fatal(err)
	}
	got, _, _ := unstructured.NestedFieldNoCopy(rendered, s.keys...)
	want, _ := json.Marshal(s.value)
	byDefault := schema.Default(effective.PathOf(s.keys...))
	_, changed, _ := strings.Cut(fmt.Sprint(export.Findings), "these fields change:")
	switch {
	case effective.Format(got) == string(want):
		return "exported"
	case got == nil && (s.isUnset || effective.Format(byDefault) == string(want)), s.isUnset && (effective.IsZero(got) || effective.Equal(got, byDefault)):
		return "default"
	case program == "kubelet" && strings.Contains(changed, " "+name):
		return "noted"
	case name == "mergeDefaultEvictionSettings" && rendered["evictionHard"] == nil:
		return "default"
	}
	return "vanished"
}
