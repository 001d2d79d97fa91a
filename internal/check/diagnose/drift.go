package diagnose

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/shellquote"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// checkDrift reports what others have changed on a machine. It is the likeliest cause if the program that reads it fails.
func checkDrift(e *Evidence, m *Machine) (out []*finding) {
	if lacksEtcdData(e, m) {
		out = append(out, missingEtcdData(e, m))
	}
	var missing []*finding
	for _, c := range m.Drift {
		f := warning(readerOf(string(c.ID)).of(m.Name), "%s", c.DescribeAsDrift()).fix("put it back: %s", e.Repair)
		if c.Action == node.Create {
			f.seen("Slipway has put it there")
		} else {
			f.seen(changedLines(c.Before, c.After)...).seen(c.Reason)
		}
		switch {
		case c.ID.IsFileWithPrefix(layout.EtcdMark):
			continue
		case c.ID.Kind() == node.KindMount:
			f.Warning = false
			f.fix("if the disk of the data directory is missing, mount it; or else: %s", e.Repair)
		case strings.HasPrefix(c.Reason, layout.Etcd):
			f.What = "etcd's data belongs to another user"
		case c.Action == node.Create && c.ID.IsFileWithPrefix(layout.Manifests):
			f.Warning = false
			f.maybeFrom(operation.of("")) // a restore and a recovery stop pods in that way
		case c.Action == node.Create:
			missing = append(missing, f)
			continue
		}
		out = append(out, f)
	}
	return append(joinMany(missing), out...)
}

// joinMany returns one finding in place of many about missing files, as after a folder was deleted. It is about the part
// that the others stand on.
func joinMany(missing []*finding) []*finding {
	if len(missing) <= mostEvidence {
		return missing
	}
	lowest := slices.MinFunc(missing, func(a, b *finding) int { return cmp.Compare(a.part.kind, b.part.kind) })
	all := warning(lowest.part, "many of Slipway's files are missing").on(lowest.Node).fix("%s", lowest.Remedy)
	for _, f := range missing {
		all.seen(f.What)
	}
	return []*finding{all}
}

// checkObjectDrift does the same for Slipway's objects in the API.
func checkObjectDrift(e *Evidence) (out []*finding) {
	for _, c := range e.Drift {
		f := warning(cfg.of(addonOf(c.ID)), "%s differs from the cluster file", c.ID).fix("`slipway plan` shows all differences; put it back: %s", e.Repair)
		switch {
		case c.Refusal != "":
			f.seen(c.Refusal).fix("undo the change: %s", objectCommand("edit", c.ID))
			if holdsNoData.MatchString(c.ID) && immutableField.MatchString(c.Refusal) {
				f.fix("the field cannot change, so create the object again; it is missing until the apply ends: %s && %s",
					objectCommand("delete", c.ID), e.Repair)
			}
		case c.Create:
			f.What = c.ID + " is missing"
			f.seen("the cluster file asks for it")
		default:
			f.seen(changedLines(c.Before, c.After)...)
		}
		out = append(out, f)
	}
	return out
}

var (
	holdsNoData    = regexp.MustCompile(`^(Service|Deployment|DaemonSet|(Cluster)?RoleBinding) `)
	immutableField = regexp.MustCompile(`immutable|may not change|cannot change`)
)

// objectCommand returns the command that applies a verb of kubectl to an object, given its ID: "Service kube-system/kube-dns".
func objectCommand(verb, id string) string {
	kind, name, _ := strings.Cut(id, " ")
	kind = shellquote.Name(strings.ToLower(kind))
	if namespace, rest, ok := strings.Cut(name, "/"); ok {
		return fmt.Sprintf("`slipway kubectl -n %s %s %s %s`", shellquote.Name(namespace), verb, kind, shellquote.Name(rest))
	}
	return fmt.Sprintf("`slipway kubectl %s %s %s`", verb, kind, shellquote.Name(name))
}

// addonOf tells by its name which of Slipway's add-ons an object belongs to. For others it is the name itself.
func addonOf(name string) string {
	for _, addon := range []string{"dns", "kube-proxy", "slipway-network", "metrics", "local", "metallb", "approver", "cloud", "kubelet-client"} {
		if strings.Contains(strings.Replace(name, "node-proxier", "kube-proxy", 1), addon) {
			return addon
		}
	}
	return name
}

// configOf is what Slipway has declared for an object; nothing for those of users.
func configOf(o metav1.Object) []part {
	if !layout.IsOwnNamespace(o.GetNamespace()) {
		return nil
	}
	return []part{cfg.of(addonOf(o.GetName()))}
}

// changedLines returns the first few lines that only one of two texts has. Indentation counts only if nothing else differs.
func changedLines(is, expected string) []string {
	is, expected = describeCertificate(is), describeCertificate(expected)
	only := func(label, text, other string, key func(string) string) (out []string) {
		others := map[string]bool{}
		for line := range strings.SplitSeq(other, "\n") {
			others[key(line)] = true
		}
		for line := range strings.SplitSeq(text, "\n") {
			if trimmed := strings.TrimSpace(line); trimmed != "" && !others[key(line)] && len(out) < 3 {
				out = append(out, labelled(label, trimmed))
			}
		}
		return out
	}
	both := func(key func(string) string) []string {
		return append(only("found", is, expected, key), only("expected", expected, is, key)...)
	}
	if lines := both(strings.TrimSpace); len(lines) > 0 {
		return lines
	}
	return both(func(line string) string { return line })
}

// describeCertificate returns a readable line for each certificate of a PEM file. It returns any other text unchanged.
func describeCertificate(text string) string {
	if !strings.HasPrefix(text, "-----BEGIN CERTIFICATE-----") {
		return text
	}
	var lines []string
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return text
		}
		lines = append(lines, fmt.Sprintf("a certificate for %s from %s, valid until %s, serial number %x",
			c.Subject, c.Issuer, c.NotAfter.UTC().Format(time.DateTime), c.SerialNumber))
	}
	return cmp.Or(strings.Join(lines, "\n"), text)
}

// checkAddedFields suspects the fields that others have set in Slipway's own Services and workloads. A field that Slipway
// does not set is no difference from the cluster file, and an apply leaves it alone.
func checkAddedFields(e *Evidence) (out []*finding) {
	for i := range e.Services.Items {
		out = append(out, addedFields(e, "Service", &e.Services.Items[i])...)
	}
	for i := range e.Deployments.Items {
		out = append(out, addedFields(e, "Deployment", &e.Deployments.Items[i])...)
	}
	for i := range e.DaemonSets.Items {
		out = append(out, addedFields(e, "DaemonSet", &e.DaemonSets.Items[i])...)
	}
	return out
}

func addedFields(e *Evidence, title string, o metav1.Object) []*finding {
	isOwn := func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == kube.FieldManager }
	if !layout.IsOwnNamespace(o.GetNamespace()) || !slices.ContainsFunc(o.GetManagedFields(), isOwn) {
		return nil
	}
	var lines []string
	for _, entry := range o.GetManagedFields() {
		var set fieldpath.Set
		if isOwn(entry) || entry.FieldsV1 == nil || set.FromJSON(bytes.NewReader(entry.FieldsV1.GetRawBytes())) != nil {
			continue
		}
		for path := range set.Leaves().All() {
			// kubectl rollout restart sets an annotation.
			field := path.String()[1:]
			if !strings.HasPrefix(field, "spec.") || strings.Contains(field, ".metadata.annotations") {
				continue
			}
			// A field keeps its manager after an edit was undone. checkObjectDrift compares the declared fields by value.
			if !hasField(e.Specs[title+" "+id(o)], path[1:]) {
				lines = append(lines, entry.Manager+" has set "+field)
			}
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return []*finding{suspect(cfg.of(addonOf(o.GetName())), "%s %s was edited", title, id(o)).seen(lines[:min(len(lines), 4)]...).
		fix("undo that edit: `kubectl -n %s edit %s %s`", o.GetNamespace(), strings.ToLower(title), o.GetName())}
}

// hasField reports whether the unstructured value v has a field at path. A list item may omit a key that has a
// default, such as a port's protocol.
func hasField(v any, path fieldpath.Path) bool {
	if v == nil || len(path) == 0 {
		return v != nil
	}
	if name := path[0].FieldName; name != nil {
		object, _ := v.(map[string]any)
		return hasField(object[*name], path[1:])
	}
	list, _ := v.([]any)
	return path[0].Key != nil && slices.ContainsFunc(list, func(item any) bool {
		object, _ := item.(map[string]any)
		for _, key := range *path[0].Key {
			if declared, ok := object[key.Name]; ok && !value.Equals(value.NewValueInterface(declared), key.Value) {
				return false
			}
		}
		return hasField(item, path[1:])
	})
}
