package diagnose

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/layout"
	"github.com/slipway/slipway/internal/node"
)

// checkDrift reports what others have changed on a machine. It is the likeliest cause if the program that reads it fails.
func checkDrift(e *Evidence, m *Machine) (out []*finding) {
	for _, c := range m.Drift {
		f := warning.about(readerOf(c.ID).of(m.Name), "%s was changed", c.ID).fix("put it back: %s", e.Repair)
		if c.Action == node.Create {
			f.what = c.ID + " is missing"
			f.seen("Slipway has put it there")
		} else {
			f.seen(changedLines(c.Before, c.After)...).seen(c.Reason)
		}
		switch {
		case strings.HasPrefix(c.ID, "file "+layout.EtcdMark):
			f.weight, f.what = failure, "etcd's data is missing from "+layout.Etcd
			f.fix("mount the disk that holds it; slipway plan says what to do if it is lost")
		case strings.HasPrefix(c.Reason, layout.Etcd):
			f.what = "etcd's data belongs to another user"
		case c.Action == node.Create && strings.HasPrefix(c.ID, "file "+layout.Manifests):
			f.weight = failure
		}
		out = append(out, f)
	}
	return out
}

// checkObjectDrift does the same for Slipway's objects in the API.
func checkObjectDrift(e *Evidence) (out []*finding) {
	for _, c := range e.Drift {
		f := warning.about(config.of(addonOf(c.ID)), "%s differs from the cluster file", c.ID).fix("slipway plan shows all differences; put it back: %s", e.Repair)
		if c.Create {
			f.what = c.ID + " is missing"
			f.seen("the cluster file asks for it")
		} else {
			f.seen(changedLines(c.Before, c.After)...)
		}
		out = append(out, f)
	}
	return out
}

// addonOf tells by its name which of Slipway's add-ons an object belongs to. For others it is the name itself.
func addonOf(name string) string {
	for _, addon := range []string{"dns", "kube-proxy", "flannel", "metrics", "local", "metallb", "approver", "cloud"} {
		if strings.Contains(strings.Replace(name, "node-proxier", "kube-proxy", 1), addon) {
			return addon
		}
	}
	return name
}

// configOf is what Slipway has declared for an object; nothing for those of users.
func configOf(o metav1.Object) []part {
	if n := o.GetNamespace(); n != metav1.NamespaceSystem && !strings.HasPrefix(n, "slipway-") {
		return nil
	}
	return []part{config.of(addonOf(o.GetName()))}
}

// changedLines are the first few that only one of two texts has.
func changedLines(is, expected string) []string {
	only := func(label, text, other string) (out []string) {
		others := map[string]bool{}
		for line := range strings.SplitSeq(other, "\n") {
			others[line] = true
		}
		for line := range strings.SplitSeq(text, "\n") {
			if !others[line] && len(out) < 3 {
				out = append(out, labelled(label, strings.TrimSpace(line)))
			}
		}
		return out
	}
	return append(only("found", is, expected), only("expected", expected, is)...)
}
