package config

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// PodSecurity is the pod_security block: the Pod Security Standards levels for namespaces without labels of their own.
// An empty level means its default: see [PodSecurity.Levels].
type PodSecurity struct {
	Enforce          string // pods that violate this level are rejected
	Warn             string // violations of this level return a warning
	Audit            string // violations of this level go to the audit log
	ExemptNamespaces []string
}

// IsSet reports whether any level or exempt namespace is set.
func (p PodSecurity) IsSet() bool {
	return p.Enforce != "" || p.Warn != "" || p.Audit != "" || len(p.ExemptNamespaces) > 0
}

// Levels returns the level of each mode. By default, baseline is enforced, and nothing is warned of or audited.
// The fields stay empty, because a file for admission-control-config-file may take the place of the block.
func (p PodSecurity) Levels() map[string]string {
	return map[string]string{
		"enforce": cmp.Or(p.Enforce, "baseline"), "warn": cmp.Or(p.Warn, "privileged"), "audit": cmp.Or(p.Audit, "privileged"),
	}
}

var podSecurityLevels = []string{"privileged", "baseline", "restricted"}

func readPodSecurity(s hclfile.Section) PodSecurity {
	level := func(name string) string { return s.Choice(name, "", podSecurityLevels...) }
	p := PodSecurity{Enforce: level("enforce"), Warn: level("warn"), Audit: level("audit")}
	items, _ := s.List("exempt_namespaces")
	for _, it := range items {
		if wrong := validation.IsDNS1123Label(it.Value); len(wrong) > 0 || slices.Contains(p.ExemptNamespaces, it.Value) {
			s.Errorf(it.At, "Bad namespace", "%q is no name of a namespace, or there twice: expected lower-case letters, digits and -, such as \"monitoring\".", it.Value)
			continue
		}
		p.ExemptNamespaces = append(p.ExemptNamespaces, it.Value)
	}
	return p
}

func (w writer) podSecurity(p PodSecurity) {
	w.settings("pod_security", func(b writer) {
		b.text("enforce", p.Enforce)
		b.text("warn", p.Warn)
		b.text("audit", p.Audit)
		b.texts("exempt_namespaces", p.ExemptNamespaces)
	})
}
