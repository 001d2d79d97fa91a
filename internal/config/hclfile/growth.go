package hclfile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"go.yaml.in/yaml/v3"
)

// This file has the functions whose result can be many times as large as their arguments. Measuring the result would
// come too late, so its size is estimated first. An estimate ignores invalid arguments, which the function reports.

// limitGrowth makes those of the functions fail whose result would not fit into the budget.
func (b *budget) limitGrowth(functions map[string]function.Function) {
	limit := func(name string, check func(args []cty.Value) *excess) {
		f := functions[name]
		functions[name] = dynamicFunc(f.Params(), f.VarParam(), func(args []cty.Value) (cty.Value, error) {
			if err := check(args); err != nil {
				b.excess = err
				return cty.NilVal, err
			}
			return f.Call(args)
		})
	}
	for name, estimate := range map[string]func(args []cty.Value) float64{
		"format": formatSize, "formatlist": formatListSize, "indent": indentSize, "join": joinSize,
		"regexall": regexAllSize, "replace": replaceSize, "setproduct": productSize, "split": splitSize,
	} {
		limit(name, func(args []cty.Value) *excess {
			if b.used+estimate(args) > maxSize {
				return errTooLarge
			}
			return nil
		})
	}
	for name, check := range map[string]func(text string) *excess{
		"csvdecode": checkCSV, "jsondecode": checkJSON, "yamldecode": checkYAML,
	} {
		limit(name, func(args []cty.Value) *excess {
			if text := args[0].AsString(); len(text) <= maxText {
				return check(text)
			}
			return &excess{"Text too long", fmt.Sprintf("%s takes a text of %d MiB at most.", name, maxText>>20)}
		})
	}
}

// elements returns the elements of a list or a set, and none for any other value.
func elements(v cty.Value) []cty.Value {
	if v.IsNull() || (!isList(v.Type()) && !v.Type().IsSetType()) {
		return nil
	}
	return v.AsValueSlice()
}

func productSize(args []cty.Value) float64 {
	rows, rowSize := 1.0, float64(valueSize)
	for _, arg := range args {
		n := float64(len(elements(arg)))
		if n == 0 {
			return 0
		}
		rows *= n
		rowSize += sizeOf(arg) / n
	}
	return rows * rowSize
}

// verb matches a verb of format, with its width and its precision.
var verb = regexp.MustCompile(`%%|%[-+# 0]*([0-9]*)(?:\.([0-9]*))?`)

// lineSize estimates one result of format, none of whose arguments is larger than largest.
func lineSize(format string, largest float64) float64 {
	size := float64(valueSize + len(format))
	for _, m := range verb.FindAllStringSubmatch(format, maxSize/valueSize) { // more verbs pass the limit anyway
		width, _ := strconv.ParseFloat(m[1], 64) // 0 if there is none
		precision, _ := strconv.ParseFloat(m[2], 64)
		size += width + precision + largest
	}
	return size
}

func formatSize(args []cty.Value) float64 {
	largest := float64(valueSize)
	for _, arg := range args[1:] {
		largest = max(largest, sizeOf(arg))
	}
	return lineSize(args[0].AsString(), largest)
}

func formatListSize(args []cty.Value) float64 {
	lines, largest := 1, float64(valueSize)
	for _, arg := range args[1:] {
		list := elements(arg)
		if list == nil {
			list = []cty.Value{arg}
		}
		lines = max(lines, len(list))
		for _, element := range list {
			largest = max(largest, sizeOf(element))
		}
	}
	return float64(lines) * lineSize(args[0].AsString(), largest)
}

func indentSize(args []cty.Value) float64 {
	spaces, _ := args[0].AsBigFloat().Float64()
	return spaces * float64(1+strings.Count(args[1].AsString(), "\n"))
}

func joinSize(args []cty.Value) (size float64) {
	for _, list := range args[1:] {
		size += float64(list.LengthInt()) * float64(len(args[0].AsString()))
	}
	return size
}

func splitSize(args []cty.Value) float64 {
	return valueSize * float64(strings.Count(args[1].AsString(), args[0].AsString()))
}

// countMatches counts without keeping the matches.
func countMatches(pattern *regexp.Regexp, text string) (n float64) {
	pattern.ReplaceAllStringFunc(text, func(string) string {
		n++
		return ""
	})
	return n
}

func regexAllSize(args []cty.Value) float64 {
	pattern, err := regexp.Compile(args[0].AsString())
	if err != nil {
		return 0
	}
	return valueSize * countMatches(pattern, args[1].AsString()) * float64(1+pattern.NumSubexp())
}

func replaceSize(args []cty.Value) float64 {
	text, old, with := args[0].AsString(), args[1].AsString(), args[2].AsString()
	switch pattern, err := replacedPattern(old); {
	case err != nil:
		return 0
	case pattern != nil: // each $1 in the replacement can repeat the whole text
		return countMatches(pattern, text)*float64(len(with)) + float64(strings.Count(with, "$"))*float64(len(text))
	}
	return float64(strings.Count(text, old)) * float64(len(with))
}

// checkCSV refuses more cells than there may be values.
func checkCSV(text string) *excess {
	if valueSize*(strings.Count(text, ",")+strings.Count(text, "\n")) > maxSize {
		return errTooLarge
	}
	return nil
}

// checkJSON refuses deep nesting. The decoder recurses, and copies the rest of the text at each level.
func checkJSON(text string) *excess {
	decoder, depth := json.NewDecoder(strings.NewReader(text)), 0
	decoder.UseNumber()
	for depth <= maxDepth {
		switch token, err := decoder.Token(); {
		case err != nil:
			return nil
		case token == json.Delim('[') || token == json.Delim('{'):
			depth++
		case token == json.Delim(']') || token == json.Delim('}'):
			depth--
		}
	}
	return errTooDeep
}

// checkYAML refuses deep nesting, and aliases that repeat too much.
func checkYAML(text string) *excess {
	var document yaml.Node // it keeps aliases as they are
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		if strings.Contains(err.Error(), "exceeded max depth") {
			return errTooDeep
		}
		return nil
	}
	size := 0
	var add func(n *yaml.Node, depth int) *excess
	add = func(n *yaml.Node, depth int) *excess {
		if n.Alias != nil {
			n = n.Alias
		}
		if size += valueSize + len(n.Value); size > maxSize {
			return errTooLarge
		}
		if depth > maxDepth {
			return errTooDeep
		}
		for _, inner := range n.Content {
			if err := add(inner, depth+1); err != nil {
				return err
			}
		}
		return nil
	}
	return add(&document, -1)
}
