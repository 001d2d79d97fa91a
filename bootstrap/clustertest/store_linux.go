package clustertest

import (
	"maps"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// store is the objects of the API at one revision of etcd. Neither it nor its objects ever change, so snapshots,
// members and checkpoints share it.
type store struct {
	revision int64
	objects  map[string]object // by "resource/namespace/name"
}

// object is a JSON object.
type object = map[string]any

// put stores a copy of o, or deletes the key if o is nil. It returns what it has stored.
func (c *cluster) put(key string, o object) object {
	next := &store{c.store.revision + 1, map[string]object{}}
	maps.Copy(next.objects, c.store.objects)
	if delete(next.objects, key); o != nil {
		parts, revision := strings.Split(key, "/"), strconv.FormatInt(next.revision, 10)
		metadata := object{"namespace": parts[1], "name": parts[2], "resourceVersion": revision, "uid": revision}
		if old := c.store.objects[key]; old != nil {
			metadata["uid"] = text(old, "metadata", "uid")
		}
		next.objects[key] = merge(o, object{"metadata": metadata})
	}
	c.store = next
	return next.objects[key]
}

// merge returns o with a JSON merge patch applied. It changes neither.
func merge(o, patch object) object {
	out := object{}
	maps.Copy(out, o)
	for key, value := range patch {
		if inner, ok := value.(object); ok {
			old, _ := out[key].(object)
			out[key] = merge(old, inner)
		} else if out[key] = value; value == nil {
			delete(out, key)
		}
	}
	return out
}

// field returns the value at a path in o, or nil.
func field(o object, path ...string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(o, path...)
	return value
}

func text(o object, path ...string) string {
	s, _ := field(o, path...).(string)
	return s
}

// Write creates a ConfigMap, as a user of the cluster would. After the first, the invariants apply.
func (w *World) Write(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	w.live().put(userData+name, object{})
	w.guarded = true
	w.replicate()
}

// DeleteNode deletes the named Node, as kubectl delete node does.
func (w *World) DeleteNode(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	w.live().put("nodes//"+name, nil)
	w.replicate()
}

// Drain cordons the named Node and deletes its pod, as kubectl drain does.
func (w *World) Drain(name string) {
	w.edit(name, func(m *machine) {
		c := w.live()
		c.put(nodeKey(m), merge(c.store.objects[nodeKey(m)], object{"spec": object{"unschedulable": true}}))
		c.put(podKey(m), nil)
	})
}

// Has reports whether the cluster serves the ConfigMap that Write has created.
func (w *World) Has(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	return w.live() != nil && w.live().store.objects[userData+name] != nil
}

const userData = "configmaps/default/"
