// Package effective reads the settings with which the programs on a kubeadm node run: from their systemd units, their
// flags and their configuration files, with each program's defaults. All that it returns is untrusted.
package effective

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
)

// Fields is a configuration file as a flat map from the path of each value to the value. Lists are single values.
// Values have the types of an unstructured Kubernetes object.
type Fields map[Path]any

// Path is the place of a value in nested maps. Its keys may contain dots.
type Path string

const separator = "\x00"

// PathOf returns the path with these keys.
func PathOf(keys ...string) Path { return Path(strings.Join(keys, separator)) }

// Keys returns the keys of p, outermost first.
func (p Path) Keys() []string { return strings.Split(string(p), separator) }

// String returns the keys of p, joined by dots.
func (p Path) String() string { return strings.ReplaceAll(string(p), separator, ".") }

// Under reports whether p is parent or lies below it.
func (p Path) Under(parent Path) bool {
	return p == parent || strings.HasPrefix(string(p), string(parent)+separator)
}

// Flatten returns the values in tree. It omits nulls and empty maps.
func Flatten(tree map[string]any) Fields {
	out := Fields{}
	out.add(nil, tree)
	return out
}

func (f Fields) add(keys []string, value any) {
	if inner, ok := value.(map[string]any); ok {
		for key, v := range inner {
			f.add(append(keys, key), v)
		}
	} else if value != nil {
		f[PathOf(keys...)] = value
	}
}

// Paths returns the paths of f in sorted order.
func (f Fields) Paths() []Path { return slices.Sorted(maps.Keys(f)) }

// Tree returns f as nested maps.
func (f Fields) Tree() map[string]any {
	tree := map[string]any{}
	for _, p := range f.Paths() {
		keys, at := p.Keys(), tree
		for _, key := range keys[:len(keys)-1] {
			inner, ok := at[key].(map[string]any)
			if !ok {
				inner = map[string]any{}
				at[key] = inner
			}
			at = inner
		}
		at[keys[len(keys)-1]] = f[p]
	}
	return tree
}

// Text returns the value at the path with these keys, or "" if it is no string.
func (f Fields) Text(keys ...string) string {
	text, _ := f[PathOf(keys...)].(string)
	return text
}

// IsZero reports whether value is nil, false, 0, "", a duration of 0 or an empty list.
func IsZero(value any) bool {
	return slices.Contains([]string{"null", "false", "0", `""`, `"0"`, `"0s"`, "[]"}, Format(value))
}

// Equal reports whether two values mean the same. A missing value equals a zero, and "1m" equals "60s".
func Equal(a, b any) bool {
	if a == nil || b == nil {
		return IsZero(a) && IsZero(b)
	}
	if reflect.DeepEqual(a, b) {
		return true
	}
	x, errA := time.ParseDuration(fmt.Sprint(a))
	y, errB := time.ParseDuration(fmt.Sprint(b))
	return errA == nil && errB == nil && x == y || Format(a) == Format(b)
}

// Format returns value as JSON.
func Format(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(text)
}

// ParseYAML parses a YAML or JSON object. Its error does not quote the text, which may be secret.
func ParseYAML(text []byte) (map[string]any, error) {
	tree := map[string]any{}
	if err := utilyaml.Unmarshal(text, &tree); err != nil {
		return nil, errors.New("expected an object in YAML")
	}
	if flatSize(tree, 0) > maxFlatSize {
		return nil, errors.New("it has too many settings, or their names are too long")
	}
	if tree == nil {
		tree = map[string]any{}
	}
	return tree, nil
}

// maxFlatSize limits the [flatSize] of one file. Each path repeats the keys above it, so a file of 1 MiB could otherwise
// take many GiB.
const maxFlatSize = 1 << 18

// flatSize estimates the bytes that [Flatten] needs for value, whose path has pathLength bytes.
func flatSize(value any, pathLength int) (size int) {
	inner, ok := value.(map[string]any)
	if !ok {
		return pathLength + 64
	}
	for key, v := range inner {
		size += flatSize(v, pathLength+len(key)+1)
	}
	return size
}

// builtIn parses YAML that is part of this program.
func builtIn(text string) Fields {
	tree, err := ParseYAML([]byte(text))
	if err != nil {
		panic(err)
	}
	return Flatten(tree)
}
