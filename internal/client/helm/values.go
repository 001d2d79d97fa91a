package helm

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"

	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Values are the values of a release, with the types of encoding/json. They may be secret.
type Values map[string]any

// ReadValues merges the values files of c and its values attribute, as helm merges the files of --values. Its errors
// quote nothing from the files.
func ReadValues(c config.Chart) (Values, error) {
	merged := map[string]any{}
	for _, file := range c.ValuesFiles {
		text, err := os.ReadFile(file.Path)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be read: %s", file.Path, hclfile.Reason(err))
		}
		if err := mergeDocuments(merged, text); err != nil {
			return nil, fmt.Errorf("%s is no YAML map%s", file.Path, regexp.MustCompile(`: line \d+`).FindString(err.Error()))
		}
	}
	config.Merge(merged, c.Values)
	text, err := json.Marshal(merged)
	if err != nil {
		return nil, err
	}
	var values Values
	return values, json.Unmarshal(text, &values)
}

func mergeDocuments(into map[string]any, text []byte) error {
	documents := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(append(text, '\n'))))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var values map[string]any
		if err := yaml.Unmarshal(document, &values); err != nil {
			return err
		}
		config.Merge(into, values)
	}
}

// Marshal returns the values as JSON with sorted keys. Helm parses that as YAML, so it also escapes the characters that
// YAML refuses or takes for a line break.
func (v Values) Marshal() ([]byte, error) {
	text, err := json.Marshal(v)
	return regexp.MustCompile(`[\x7f-\x9f\x{feff}\x{fffe}\x{ffff}]`).ReplaceAllFunc(text, func(c []byte) []byte {
		return fmt.Appendf(nil, `\u%04x`, bytes.Runes(c)[0])
	}), err
}

// Equal reports whether both have the same values.
func (v Values) Equal(other Values) bool {
	return len(v)+len(other) == 0 || reflect.DeepEqual(v, other)
}
