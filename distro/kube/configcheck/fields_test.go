package configcheck_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"

	proxy "k8s.io/kube-proxy/config/v1alpha1"
	kubelet "k8s.io/kubelet/config/v1beta1"
)

var update = flag.Bool("update", false, "write the table anew")

// TestTable compares the table of fields with the types of this minor version. make flags writes the table.
func TestTable(t *testing.T) {
	got, err := json.MarshalIndent(map[string]any{
		"kubelet":    shape(reflect.TypeFor[kubelet.KubeletConfiguration]()),
		"kube-proxy": shape(reflect.TypeFor[proxy.KubeProxyConfiguration]()),
	}, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	got = append(got, '\n')
	path := "../../../internal/config/kubeflags/fields/kubernetes-" + minorVersion(t) + ".json"
	if *update {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is out of date (%v): run make flags, and read what has changed", path, err)
	}
}

// shape describes t in the format of kubeflags.Shape.
func shape(t reflect.Type) any {
	switch {
	case t.Kind() == reflect.Pointer:
		return shape(t.Elem())
	case t.Name() == "Duration" && t.Kind() == reflect.Struct:
		return "duration"
	case t.Name() == "Quantity" || t.Name() == "QuantityValue":
		return "quantity"
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return "any"
	case t.Kind() == reflect.Slice:
		return []any{shape(t.Elem())}
	case t.Kind() == reflect.Map:
		return map[string]any{"*": shape(t.Elem())}
	case t.Kind() != reflect.Struct:
		return t.Kind().String()
	}
	fields := map[string]any{}
	for i := range t.NumField() {
		switch name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ","); name {
		case "-":
		case "":
			maps.Copy(fields, shape(t.Field(i).Type).(map[string]any))
		default:
			fields[name] = shape(t.Field(i).Type)
		}
	}
	return fields
}

// minorVersion returns the minor version of Kubernetes that the test was built with, such as 1.30. It is in the path
// of upstream's source files.
func minorVersion(t *testing.T) string {
	pc := reflect.ValueOf((*kubelet.KubeletConfiguration).DeepCopy).Pointer()
	file, _ := runtime.FuncForPC(pc).FileLine(pc)
	found := regexp.MustCompile(`k8s.io/kubelet@v0\.(\d+)\.`).FindStringSubmatch(file)
	if found == nil {
		t.Fatalf("%s names no version", file)
	}
	return "1." + found[1]
}
