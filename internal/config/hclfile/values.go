package hclfile

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
)

// This file has the functions of texts and collections that cty's library lacks, or that give other values there than in
// Terraform. They follow https://opentofu.org/docs/language/functions/.

// anyValue returns a parameter of any type.
func anyValue(name string) function.Parameter {
	return function.Parameter{Name: name, Type: cty.DynamicPseudoType, AllowDynamicType: true}
}

// dynamicFunc returns a function whose result may have any type. rest describes further arguments, unless it is nil. do
// gets the arguments without marks, and its result gets all of them.
func dynamicFunc(params []function.Parameter, rest *function.Parameter, do func(args []cty.Value) (cty.Value, error)) function.Function {
	for i := range params {
		params[i].AllowMarked = false
	}
	if rest != nil {
		rest.AllowMarked = false
	}
	return function.New(&function.Spec{
		Params: params, VarParam: rest, Type: function.StaticReturnType(cty.DynamicPseudoType),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			for _, arg := range args {
				if !arg.IsWhollyKnown() { // its error was reported already
					return cty.DynamicVal, nil
				}
			}
			return do(args)
		},
	})
}

// textFunc returns a function from one text to another.
func textFunc(do func(string) (string, error)) function.Function {
	return dynamicFunc(oneString("text"), nil, func(args []cty.Value) (cty.Value, error) {
		text, err := do(args[0].AsString())
		return cty.StringVal(text), err
	})
}

// infallible adapts do for [textFunc].
func infallible(do func(string) string) func(string) (string, error) {
	return func(text string) (string, error) { return do(text), nil }
}

// searchFunc returns a function that tests a text for a part.
func searchFunc(has func(text, part string) bool) function.Function {
	return dynamicFunc(append(oneString("text"), oneString("part")...), nil, func(args []cty.Value) (cty.Value, error) {
		return cty.BoolVal(has(args[0].AsString(), args[1].AsString())), nil
	})
}

func encodeBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func decodeBase64(text string) (string, error) {
	decoded, err := base64.StdEncoding.DecodeString(text)
	if err == nil && !utf8.Valid(decoded) {
		err = errors.New("the result is not UTF-8")
	}
	return string(decoded), err
}

func hashSHA256(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// replaceFunc is replace(text, old, new). An old between slashes is a regular expression.
func replaceFunc() function.Function {
	params := append(oneString("text"), append(oneString("old"), oneString("new")...)...)
	return dynamicFunc(params, nil, func(args []cty.Value) (cty.Value, error) {
		text, old, with := args[0].AsString(), args[1].AsString(), args[2].AsString()
		pattern, err := replacedPattern(old)
		if err != nil {
			return cty.NilVal, function.NewArgError(1, err)
		}
		if pattern == nil {
			return cty.StringVal(strings.ReplaceAll(text, old, with)), nil
		}
		return cty.StringVal(pattern.ReplaceAllString(text, with)), nil
	})
}

// replacedPattern returns the regular expression between the slashes of old, or nil if old is plain text.
func replacedPattern(old string) (*regexp.Regexp, error) {
	if len(old) < 2 || !strings.HasPrefix(old, "/") || !strings.HasSuffix(old, "/") {
		return nil, nil
	}
	return regexp.Compile(old[1 : len(old)-1])
}

func isList(t cty.Type) bool { return t.IsListType() || t.IsTupleType() }
func isMap(t cty.Type) bool  { return t.IsMapType() || t.IsObjectType() }

// elementsFunc returns a function of one list or set.
func elementsFunc(do func([]cty.Value) (cty.Value, error)) function.Function {
	return dynamicFunc([]function.Parameter{anyValue("list")}, nil, func(args []cty.Value) (cty.Value, error) {
		if t := args[0].Type(); !isList(t) && !t.IsSetType() {
			return cty.NilVal, function.NewArgErrorf(0, "expected a list or a set, and this is %s", DescribeType(t))
		}
		return do(args[0].AsValueSlice())
	})
}

// containsBool reports whether list has the value wanted. Null counts as false.
func containsBool(list []cty.Value, wanted bool) (found bool, _ error) {
	for _, element := range list {
		b, err := convert.Convert(element, cty.Bool)
		if err != nil {
			return false, function.NewArgError(0, err)
		}
		found = found || wanted == (!b.IsNull() && b.True())
	}
	return found, nil
}

func allTrue(list []cty.Value) (cty.Value, error) {
	found, err := containsBool(list, false)
	return cty.BoolVal(!found), err
}

func anyTrue(list []cty.Value) (cty.Value, error) {
	found, err := containsBool(list, true)
	return cty.BoolVal(found), err
}

// one returns the only element of list, or null if it is empty.
func one(list []cty.Value) (cty.Value, error) {
	switch len(list) {
	case 0:
		return cty.NullVal(cty.DynamicPseudoType), nil
	case 1:
		return list[0], nil
	}
	return cty.NilVal, function.NewArgErrorf(0, "expected at most one element, and there are %d", len(list))
}

func sum(list []cty.Value) (cty.Value, error) {
	if len(list) == 0 {
		return cty.NilVal, function.NewArgErrorf(0, "the list is empty")
	}
	total := cty.Zero
	for _, element := range list {
		n, err := convert.Convert(element, cty.Number)
		if err != nil || n.IsNull() {
			return cty.NilVal, function.NewArgErrorf(0, "expected only numbers")
		}
		total = total.Add(n)
	}
	return total, nil
}

// lengthFunc is length(value): the number of elements of a collection, or of characters of a text.
func lengthFunc() function.Function {
	return dynamicFunc([]function.Parameter{anyValue("value")}, nil, func(args []cty.Value) (cty.Value, error) {
		switch v := args[0]; {
		case v.Type() == cty.String:
			return stdlib.Strlen(v)
		case v.CanIterateElements():
			return cty.NumberIntVal(int64(v.LengthInt())), nil
		}
		return cty.NilVal, function.NewArgErrorf(0, "expected a text, a list, a set or a map")
	})
}

// indexFunc is index(list, value): the position of the first element that equals value.
func indexFunc() function.Function {
	return dynamicFunc([]function.Parameter{anyValue("list"), anyValue("value")}, nil, func(args []cty.Value) (cty.Value, error) {
		if !isList(args[0].Type()) {
			return cty.NilVal, function.NewArgErrorf(0, "expected a list")
		}
		for i, element := range args[0].AsValueSlice() {
			if element.Equals(args[1]).True() {
				return cty.NumberIntVal(int64(i)), nil
			}
		}
		return cty.NilVal, function.NewArgErrorf(1, "the list has no such element")
	})
}

// lookupFunc is lookup(map, key, default). The default may be null or left out. For a map, it gets the elements' type.
func lookupFunc() function.Function {
	fallback := anyValue("default")
	fallback.AllowNull = true
	return dynamicFunc(append([]function.Parameter{anyValue("map")}, oneString("key")...), &fallback, func(args []cty.Value) (cty.Value, error) {
		t, key := args[0].Type(), args[1].AsString()
		switch {
		case !isMap(t):
			return cty.NilVal, function.NewArgErrorf(0, "expected a map, and this is %s", DescribeType(t))
		case len(args) > 3:
			return cty.NilVal, function.NewArgErrorf(3, "expected at most one default")
		case len(args) == 3 && t.IsMapType():
			var err error
			if args[2], err = convert.Convert(args[2], t.ElementType()); err != nil {
				return cty.NilVal, function.NewArgErrorf(2, "expected the type of the map's elements: %s", err)
			}
		}
		if value, found := args[0].AsValueMap()[key]; found {
			return value, nil
		}
		if len(args) == 2 {
			return cty.NilVal, fmt.Errorf("the map has no key %q, and there is no default", key)
		}
		return args[2], nil
	})
}

// coalesceFunc is coalesce(values...): the first that is neither null nor "", converted to a type that all can have.
func coalesceFunc() function.Function {
	value := anyValue("values")
	value.AllowNull = true
	return dynamicFunc(nil, &value, func(args []cty.Value) (cty.Value, error) {
		var types []cty.Type
		for _, arg := range args {
			types = append(types, arg.Type())
		}
		common, _ := convert.UnifyUnsafe(types)
		if common == cty.NilType {
			return cty.NilVal, errors.New("all arguments must have the same type")
		}
		for _, arg := range args {
			v, err := convert.Convert(arg, common)
			if err != nil {
				return cty.NilVal, err
			}
			if !v.IsNull() && !v.RawEquals(cty.StringVal("")) {
				return v, nil
			}
		}
		return cty.NilVal, errors.New("all arguments are null or empty")
	})
}
