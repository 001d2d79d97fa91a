package main

import (
	"bytes"
	"encoding"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/containerd/containerd/v2/cmd/containerd/server/config"
	"github.com/containerd/plugin"
	"github.com/containerd/plugin/registry"
)

var update = flag.Bool("update", false, "write the table anew")

// TestTable compares the table of containerd's fields with the types of this containerd. make flags writes the table.
func TestTable(t *testing.T) {
	plugins := map[string]any{}
	for _, p := range registry.Graph(func(*plugin.Registration) bool { return false }) {
		if p.Config != nil {
			plugins[p.URI()] = shape(reflect.TypeOf(p.Config))
		}
	}
	file := shape(reflect.TypeFor[config.Config]()).(map[string]any)
	file["plugins"] = plugins
	got, err := json.MarshalIndent(map[string]any{"containerd": file}, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	got = append(got, '\n')
	const path = "../../internal/config/kubeflags/fields/containerd.json"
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
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) && strings.EqualFold(t.Name(), "duration"):
		return "duration"
	case t.Kind() == reflect.Interface || reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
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
		field := t.Field(i)
		switch name, _, _ := strings.Cut(field.Tag.Get("toml"), ","); {
		case name == "-" || !field.IsExported() && !field.Anonymous:
		case name == "" && field.Anonymous:
			maps.Copy(fields, shape(field.Type).(map[string]any))
		case name == "":
			fields[field.Name] = shape(field.Type)
		default:
			fields[name] = shape(field.Type)
		}
	}
	return fields
}
