package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// fieldJudge checks the fields of one overlay against the tables of its program.
type fieldJudge struct {
	flagJudge
	overlay  config.Overlay
	findings []FlagFinding
}

// checkFields checks the overlays of c: the names and types of their fields in c's version of Kubernetes, protected
// fields, feature gates, and some values. The programs of the bundle check the other values.
func checkFields(c *config.Cluster) (found []FlagFinding, err error) {
	programs := map[string]config.Overlays{
		kubeflags.Kubelet: c.Kubelet.Overlays, kubeflags.KubeProxy: c.KubeProxy, kubeflags.Containerd: c.Containerd,
	}
	for _, program := range slices.Sorted(maps.Keys(programs)) {
		for _, o := range programs[program] {
			j := fieldJudge{flagJudge: flagJudge{program: program}, overlay: o}
			if j.releases, j.now, err = releasesOf(program, c.Kubernetes); err != nil {
				return nil, err
			}
			if err := j.check(c); err != nil {
				return nil, err
			}
			found = append(found, j.findings...)
		}
	}
	return found, nil
}

func (j *fieldJudge) check(c *config.Cluster) error {
	shape, err := kubeflags.Fields(j.program, kubeversion.MinorOf(c.Kubernetes))
	if err != nil {
		return err
	}
	newest, err := kubeflags.Fields(j.program, kubeversion.MinorOf(kubeversion.Default()))
	if err != nil {
		return err
	}
	if shape == nil || j.now < 0 {
		j.add(nil, warned("the fields of %s are not checked: this slipway does not know Kubernetes %s", j.program, c.Kubernetes))
	} else {
		j.checkShape(nil, j.overlay.Config, shape, newest)
	}
	wellTyped := len(j.findings) == 0
	for path, value := range kubeflags.Leaves(j.overlay.Config) {
		if refusal := kubeflags.FieldRefusal(j.program, path, value); refusal != "" {
			j.add(path, refused("Protected field", "%s", refusal))
		} else if !wellTyped { // the other checks rely on the types
			continue
		} else if path[0] == "featureGates" {
			j.add(path, j.gate(kubeflags.GateSetting{Gate: path[1], Value: fmt.Sprint(value)}, false))
		} else if problem := valueProblem(c, j.program, j.overlay, path, value); problem != "" {
			j.add(path, refused("Bad value", "%s of %s: %s", kubeflags.FieldName(path), j.program, hclfile.EndSentence(problem)))
		}
	}
	return nil
}

// add records findings about the field at path.
func (j *fieldJudge) add(path []string, findings []FlagFinding) {
	for _, f := range findings {
		f.At = j.overlay.Positions.At(path...)
		j.findings = append(j.findings, f)
	}
}

// checkShape checks that value, which is at path, has the shape. newest is the shape of the whole file in the newest
// known version.
func (j *fieldJudge) checkShape(path []string, value any, shape, newest kubeflags.Shape) {
	expected := ""
	switch shape := shape.(type) {
	case map[string]any:
		fields, ok := value.(map[string]any)
		if !ok {
			expected = "a map, such as { name = … }"
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			inner := append(slices.Clone(path), name)
			if field := cmp.Or(shape[name], shape["*"]); field != nil {
				j.checkShape(inner, fields[name], field, newest)
			} else {
				j.add(inner, j.unknownField(inner, slices.Sorted(maps.Keys(shape)), newest))
			}
		}
	case []any:
		items, ok := value.([]any)
		if !ok {
			expected = "a list, such as [ … ]"
		}
		for _, item := range items {
			j.checkShape(path, item, shape[0], newest)
		}
	case string:
		expected = expectedValue(shape, value)
	}
	if expected != "" {
		j.add(path, refused("Wrong type", "%s of %s must be %s.", kubeflags.FieldName(path), j.program, expected))
	}
}

// unknownField returns the finding about a field that is not among its valid siblings.
func (j *fieldJudge) unknownField(path, siblings []string, newest kubeflags.Shape) []FlagFinding {
	name, of := kubeflags.FieldName(path), j.of()
	if j.program == kubeflags.Containerd {
		of = j.program
	}
	elsewhere := findField(newest, path[len(path)-1], nil)
	if slices.Contains(elsewhere, name) {
		return refused("Field of a later version", "%s has no field %s yet. Remove it until the cluster is upgraded.", of, name)
	}
	hint := hclfile.Suggest(path[len(path)-1], siblings)
	if hint == "" && len(elsewhere) > 0 {
		hint = " Did you mean " + strings.Join(elsewhere[:min(len(elsewhere), 3)], " or ") + "?"
	}
	return refused("Unknown field", "%s has no field %s.%s", of, name, hint)
}

// findField returns the full names of the fields in shape that are called name. parent is the path of shape.
func findField(shape kubeflags.Shape, name string, parent []string) (found []string) {
	if list, ok := shape.([]any); ok {
		shape = list[0]
	}
	fields, _ := shape.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		path := append(slices.Clone(parent), key)
		if key == name {
			found = append(found, kubeflags.FieldName(path))
		}
		found = append(found, findField(fields[key], name, path)...)
	}
	return found
}

// expectedValue describes the values of a basic [kubeflags.Shape] if value is not one of them, and otherwise returns "".
func expectedValue(shape string, value any) string {
	text, isText := value.(string)
	number, isWhole := value.(int64)
	_, isFraction := value.(float64)
	_, isBool := value.(bool)
	unless := func(ok bool, expected string) string {
		if ok {
			return ""
		}
		return expected
	}
	switch shape {
	case "any":
		return ""
	case "string":
		return unless(isText, "a text in quotes")
	case "bool":
		return unless(isBool, "true or false, without quotes")
	case "duration":
		_, err := time.ParseDuration(text)
		return unless(err == nil, `a duration, such as "30s" or "24h"`)
	case "quantity":
		return unless(isAmount(fmt.Sprint(value)), `an amount, such as "500Mi"`)
	case "float32", "float64":
		return unless(isWhole || isFraction, "a number, without quotes")
	}
	low, high := int64(math.MinInt64), int64(math.MaxInt64)
	if strings.HasSuffix(shape, "32") {
		low, high = math.MinInt32, math.MaxInt32
	}
	if strings.HasPrefix(shape, "uint") {
		low = 0
	}
	return cmp.Or(unless(isWhole, "a whole number, without quotes"),
		unless(number >= low && number <= high, fmt.Sprintf("from %d to %d", low, high)))
}

// isAmount reports whether text is a quantity that is not negative.
func isAmount(text string) bool {
	if len(text) > 32 || hugeExponent.MatchString(text) { // parsing those takes too long
		return false
	}
	q, err := resource.ParseQuantity(text)
	return err == nil && q.Sign() >= 0
}

var hugeExponent = regexp.MustCompile(`[eE][-+]?[0-9]{3}`)
