package kubeadm

import (
	_ "embed"
	"regexp"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

//go:embed pods.txt
var podRules string

// podRule is a line of pods.txt: a field that kubeadm's pod has.
type podRule struct {
	line     string
	pattern  *regexp.Regexp // matches "path=value"
	optional bool
}

// rulesByProgram returns the rules of pods.txt.
var rulesByProgram = sync.OnceValue(func() map[string][]podRule {
	rules := map[string][]podRule{}
	var programs []string
	for line := range strings.SplitSeq(podRules, "\n") {
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			programs = strings.Fields(strings.Trim(line, "[]"))
		default:
			line, optional := strings.CutPrefix(line, "?")
			for _, p := range programs {
				rules[p] = append(rules[p], podRule{line, regexp.MustCompile("^(?:" + line + ")$"), optional})
			}
		}
	}
	return rules
})

// comparePod reports each way in which the pod of a program differs from kubeadm's own: by a patch, by kubeadm's
// configuration, or by hand. Slipway replaces the pod, and its file cannot change one.
func (r *reading) comparePod(node, program, remedy string, pod corev1.PodTemplateSpec) {
	fields, err := podFields(program, pod)
	if err != nil {
		r.refuse("report this as a bug of Slipway", "the pod of %s cannot be compared: %v", program, err)
		return
	}
	rules := rulesByProgram()[program]
	for _, p := range fields.Paths() {
		line := p.String() + "=" + strings.ReplaceAll(effective.Format(fields[p]), `"`, "")
		if slices.ContainsFunc(rules, func(rule podRule) bool { return rule.pattern.MatchString(line) }) {
			continue
		}
		keys := p.Keys()
		switch keys[0] {
		case "env", "labels", "annotations", "containers", "initContainers", "volumes", "volumeMounts": // values may be secret
			r.lose(node, program+".pod."+strings.Join(keys[:min(2, len(keys))], "."), remedy, "kubeadm's pod lacks it, or has another")
		default:
			r.lose(node, program+".pod."+keys[0], remedy, "%s is %s", p, show(p.String(), fields[p]))
		}
	}
	for _, rule := range rules {
		field, _, _ := strings.Cut(rule.line, "=")
		if !rule.optional && fields[effective.PathOf(strings.Split(field, ".")...)] == nil {
			top, _, _ := strings.Cut(field, ".")
			r.lose(node, program+".pod."+top, remedy, "%s was removed", field)
		}
	}
}

// podFields returns the fields of a pod together with those of the program's container. Items of lists that have names
// become entries of maps.
func podFields(program string, pod corev1.PodTemplateSpec) (effective.Fields, error) {
	tree, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&pod.Spec)
	if err != nil {
		return nil, err
	}
	tree, _ = byName(tree).(map[string]any)
	containers, _ := tree["containers"].(map[string]any)
	own, _ := containers[program].(map[string]any)
	delete(containers, program)
	config.Merge(tree, own)
	fields := effective.Flatten(tree)
	for kind, pairs := range map[string]map[string]string{"labels": pod.Labels, "annotations": pod.Annotations} {
		for key, value := range pairs {
			fields[effective.PathOf(kind, key)] = value
		}
	}
	return fields, nil
}

// byName returns value with each list of named objects replaced by a map.
func byName(value any) any {
	out := map[string]any{}
	switch v := value.(type) {
	case map[string]any:
		for key, inner := range v {
			out[key] = byName(inner)
		}
	case []any:
		for _, item := range v {
			object, _ := item.(map[string]any)
			name, named := object["name"].(string)
			if !named {
				return value
			}
			for out[name] != nil { // a volume may be mounted twice
				name += "-again"
			}
			out[name] = byName(object)
		}
	default:
		return value
	}
	return out
}
