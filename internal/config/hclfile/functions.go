package hclfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/big"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/ext/tryfunc"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	ctyyaml "github.com/zclconf/go-cty-yaml"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
	"github.com/zclconf/go-cty/cty/gocty"
)

// functions returns what expressions may call. Each gives the same values as in Terraform. None reads the clock or the
// network, and none is random. Relative paths begin at dir.
func functions(r *Reader, dir string) map[string]function.Function {
	if all := r.functionsByDir[dir]; all != nil {
		return all
	}
	all := map[string]function.Function{
		"abs": stdlib.AbsoluteFunc, "ceil": stdlib.CeilFunc, "floor": stdlib.FloorFunc,
		"max": stdlib.MaxFunc, "min": stdlib.MinFunc, "parseint": stdlib.ParseIntFunc, "signum": stdlib.SignumFunc,
		"log": partial(stdlib.LogFunc), "pow": partial(stdlib.PowFunc), "sum": elementsFunc(sum),

		"chomp": stdlib.ChompFunc, "format": stdlib.FormatFunc, "formatlist": stdlib.FormatListFunc,
		"join": stdlib.JoinFunc, "lower": stdlib.LowerFunc, "regex": stdlib.RegexFunc, "regexall": stdlib.RegexAllFunc,
		"replace": replaceFunc(), "split": stdlib.SplitFunc, "indent": partial(stdlib.IndentFunc), "substr": stdlib.SubstrFunc,
		"strrev": stdlib.ReverseFunc, "title": stdlib.TitleFunc, "trim": stdlib.TrimFunc, "trimprefix": stdlib.TrimPrefixFunc,
		"trimspace": stdlib.TrimSpaceFunc, "trimsuffix": stdlib.TrimSuffixFunc, "upper": stdlib.UpperFunc,
		"startswith": searchFunc(strings.HasPrefix), "endswith": searchFunc(strings.HasSuffix), "strcontains": searchFunc(strings.Contains),
		"base64encode": textFunc(infallible(encodeBase64)), "base64decode": textFunc(decodeBase64), "sha256": textFunc(infallible(hashSHA256)),

		"chunklist": stdlib.ChunklistFunc, "coalesce": coalesceFunc(), "coalescelist": stdlib.CoalesceListFunc,
		"compact": stdlib.CompactFunc, "concat": stdlib.ConcatFunc, "contains": stdlib.ContainsFunc,
		"distinct": stdlib.DistinctFunc, "element": stdlib.ElementFunc, "flatten": stdlib.FlattenFunc,
		"index": indexFunc(), "keys": stdlib.KeysFunc, "length": lengthFunc(), "lookup": lookupFunc(),
		"merge": stdlib.MergeFunc, "range": stdlib.RangeFunc, "reverse": stdlib.ReverseListFunc,
		"setintersection": stdlib.SetIntersectionFunc, "setsubtract": stdlib.SetSubtractFunc, "setunion": stdlib.SetUnionFunc,
		"slice": stdlib.SliceFunc, "sort": stdlib.SortFunc, "values": stdlib.ValuesFunc, "zipmap": stdlib.ZipmapFunc,
		"alltrue": elementsFunc(allTrue), "anytrue": elementsFunc(anyTrue), "one": elementsFunc(one), "setproduct": stdlib.SetProductFunc,

		"tobool": stdlib.MakeToFunc(cty.Bool), "tolist": stdlib.MakeToFunc(cty.List(cty.DynamicPseudoType)),
		"tomap": stdlib.MakeToFunc(cty.Map(cty.DynamicPseudoType)), "tonumber": stdlib.MakeToFunc(cty.Number),
		"toset": stdlib.MakeToFunc(cty.Set(cty.DynamicPseudoType)), "tostring": stdlib.MakeToFunc(cty.String),
		"can": tryfunc.CanFunc, "try": tryfunc.TryFunc,
		"sensitive": markedFunc(r.markSensitive), "nonsensitive": markedFunc(unmarked),

		"csvdecode": csvDecodeFunc(), "jsondecode": stdlib.JSONDecodeFunc, "jsonencode": stdlib.JSONEncodeFunc,
		"yamldecode": ctyyaml.YAMLDecodeFunc, "yamlencode": ctyyaml.YAMLEncodeFunc,

		"cidrhost": cidrHostFunc(), "cidrnetmask": cidrNetmaskFunc(),
		"cidrsubnet": cidrSubnetFunc(), "cidrsubnets": cidrSubnetsFunc(),
		"file": fileFunc(r, dir), "fileexists": fileExistsFunc(r, dir), "pathexpand": textFunc(expandHome),
		"basename": textFunc(infallible(filepath.Base)), "dirname": textFunc(infallible(filepath.Dir)),
	}
	r.budget.limitGrowth(all)
	all["templatefile"] = templateFileFunc(&r.budget, maps.Clone(all)) // a template cannot call it
	r.functionsByDir[dir] = all
	return all
}

// partial wraps a function that panics where it has no result, as pow(-1, 0.5) does. The error would be a stack trace.
func partial(f function.Function) function.Function {
	return dynamicFunc(f.Params(), nil, func(args []cty.Value) (cty.Value, error) {
		result, err := f.Call(args)
		if errors.As(err, new(function.PanicError)) {
			return cty.NilVal, errors.New("it has no result for these numbers")
		}
		return result, err
	})
}

// oneString is the parameter list of a function of one text.
func oneString(name string) []function.Parameter {
	return []function.Parameter{{Name: name, Type: cty.String}}
}

// pathFunc is a function of one path, which is given to do as it was written and in full.
func pathFunc(r *Reader, dir, description string, returns cty.Type, do func(written, path string) (cty.Value, error)) function.Function {
	return function.New(&function.Spec{
		Description: description,
		Params:      oneString("path"),
		Type:        function.StaticReturnType(returns),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			written := args[0].AsString()
			path, err := r.resolve(dir, written)
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			return do(written, path)
		},
	})
}

func fileFunc(r *Reader, dir string) function.Function {
	return pathFunc(r, dir, "The content of a file.", cty.String, func(written, path string) (cty.Value, error) {
		content, err := ReadText(path)
		if err != nil {
			return cty.NilVal, function.NewArgErrorf(0, "%s: %s", written, Reason(err))
		}
		number := 0
		for line := range bytes.Lines(content) {
			if number++; !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
				return cty.NilVal, function.NewArgErrorf(0, "line %d of %s is not text in UTF-8. Save the file with that encoding", number, written)
			}
		}
		r.provenance.current = append(r.provenance.current, written)
		r.inputs.add("content", written, content)
		r.inputs.sources = append(r.inputs.sources, path)
		if IsPrivateFile(path) {
			return cty.StringVal(string(content)).Mark(private), nil
		}
		return cty.StringVal(string(content)), nil
	})
}

func fileExistsFunc(r *Reader, dir string) function.Function {
	return pathFunc(r, dir, "Whether there is a regular file of that name.", cty.Bool, func(written, path string) (cty.Value, error) {
		info, err := os.Stat(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return cty.NilVal, function.NewArgErrorf(0, "%s: %s", written, Reason(err))
		}
		exists := err == nil
		if exists && !info.Mode().IsRegular() {
			return cty.NilVal, function.NewArgErrorf(0, "%s is not a regular file", written)
		}
		r.inputs.add("exists", written, []byte{b2i(exists)})
		r.inputs.sources = append(r.inputs.sources, path)
		return cty.BoolVal(exists), nil
	})
}

func b2i(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// templateFileFunc is templatefile(path, variables). The template may call the given functions.
func templateFileFunc(b *budget, functions map[string]function.Function) function.Function {
	return dynamicFunc(append(oneString("path"), anyValue("variables")), nil, func(args []cty.Value) (cty.Value, error) {
		if !isMap(args[1].Type()) {
			return cty.NilVal, function.NewArgErrorf(1, "expected a map")
		}
		content, err := functions["file"].Call(args[:1])
		if err != nil {
			return cty.NilVal, err
		}
		content, marks := content.Unmark()
		name, text := args[0].AsString(), []byte(content.AsString())
		if tokens, _ := hclsyntax.LexTemplate(text, name, hcl.InitialPos); tooDeep(tokens, maxNesting) != nil { // its errors come again when parsing
			return cty.NilVal, function.NewArgErrorf(0, "%s is nested too deeply", name)
		}
		template, diags := hclsyntax.ParseTemplate(text, name, hcl.InitialPos)
		if diags.HasErrors() {
			return cty.NilVal, diags
		}
		b.meter(template)
		result, diags := template.Value(&hcl.EvalContext{Variables: args[1].AsValueMap(), Functions: functions})
		if diags.HasErrors() {
			return cty.NilVal, diags
		}
		return result.WithMarks(marks), nil
	})
}

// cidrHostFunc is cidrhost(prefix, n): the n-th address of a range; a negative n counts from its end.
func cidrHostFunc() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "prefix", Type: cty.String}, {Name: "hostnum", Type: cty.Number}},
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			p, err := prefixArg(args[0])
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			n := new(big.Int)
			if err := gocty.FromCtyValue(args[1], n); err != nil {
				return cty.NilVal, function.NewArgErrorf(1, "must be a whole number")
			}
			size := new(big.Int).Lsh(big.NewInt(1), uint(p.Addr().BitLen()-p.Bits()))
			if n.Sign() < 0 {
				n.Add(n, size)
			}
			if n.Sign() < 0 || n.Cmp(size) >= 0 {
				return cty.NilVal, function.NewArgErrorf(1, "%s has only %s addresses", p, size)
			}
			return cty.StringVal(offset(p.Addr(), n).String()), nil
		},
	})
}

func cidrNetmaskFunc() function.Function {
	return function.New(&function.Spec{
		Params: oneString("prefix"),
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			p, err := prefixArg(args[0])
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			if !p.Addr().Is4() {
				return cty.NilVal, function.NewArgErrorf(0, "IPv6 ranges have no netmask")
			}
			ones := netip.AddrFrom4([4]byte{255, 255, 255, 255})
			return cty.StringVal(netip.PrefixFrom(ones, p.Bits()).Masked().Addr().String()), nil
		},
	})
}

// cidrSubnetFunc is cidrsubnet(prefix, newbits, netnum): the netnum-th part of a range whose mask is newbits longer.
func cidrSubnetFunc() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{
			{Name: "prefix", Type: cty.String}, {Name: "newbits", Type: cty.Number}, {Name: "netnum", Type: cty.Number},
		},
		Type: function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			p, err := prefixArg(args[0])
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			bits, err := newBits(p, args[1])
			if err != nil {
				return cty.NilVal, function.NewArgError(1, err)
			}
			n := new(big.Int)
			if err := gocty.FromCtyValue(args[2], n); err != nil || n.Sign() < 0 {
				return cty.NilVal, function.NewArgErrorf(2, "must be a whole number from 0")
			}
			if n.BitLen() > bits {
				return cty.NilVal, function.NewArgErrorf(2, "%s has only 2^%d subnets of /%d", p, bits, p.Bits()+bits)
			}
			length := p.Bits() + bits
			n.Lsh(n, uint(p.Addr().BitLen()-length))
			return cty.StringVal(netip.PrefixFrom(offset(p.Addr(), n), length).String()), nil
		},
	})
}

// cidrSubnetsFunc is cidrsubnets(prefix, newbits...): consecutive parts of a range, each with its own mask.
func cidrSubnetsFunc() function.Function {
	return function.New(&function.Spec{
		Params:   oneString("prefix"),
		VarParam: &function.Parameter{Name: "newbits", Type: cty.Number},
		Type:     function.StaticReturnType(cty.List(cty.String)),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			p, err := prefixArg(args[0])
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			out, next := []cty.Value{}, new(big.Int)
			end := new(big.Int).Lsh(big.NewInt(1), uint(p.Addr().BitLen()-p.Bits()))
			for i, arg := range args[1:] {
				bits, err := newBits(p, arg)
				if err != nil {
					return cty.NilVal, function.NewArgError(i+1, err)
				}
				length := p.Bits() + bits
				size := new(big.Int).Lsh(big.NewInt(1), uint(p.Addr().BitLen()-length))
				// Round up to a multiple of the size: a range starts only on its own boundary.
				next.Add(next, size).Sub(next, big.NewInt(1)).Div(next, size).Mul(next, size)
				if new(big.Int).Add(next, size).Cmp(end) > 0 {
					return cty.NilVal, function.NewArgErrorf(i+1, "%s has no room left for a /%d", p, length)
				}
				out = append(out, cty.StringVal(netip.PrefixFrom(offset(p.Addr(), next), length).String()))
				next.Add(next, size)
			}
			if len(out) == 0 {
				return cty.ListValEmpty(cty.String), nil
			}
			return cty.ListVal(out), nil
		},
	})
}

func prefixArg(v cty.Value) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(v.AsString())
	if err != nil {
		return p, fmt.Errorf("%q is not a range such as 10.0.0.0/24", v.AsString())
	}
	return p.Masked(), nil
}

func newBits(p netip.Prefix, v cty.Value) (int, error) {
	var bits int
	if err := gocty.FromCtyValue(v, &bits); err != nil || bits < 0 || bits > p.Addr().BitLen()-p.Bits() {
		return 0, fmt.Errorf("must be a whole number from 0 to %d, the bits that %s has left", p.Addr().BitLen()-p.Bits(), p)
	}
	return bits, nil
}

// offset gives the address n after a; n stays within a's range.
func offset(a netip.Addr, n *big.Int) netip.Addr {
	sum := new(big.Int).Add(new(big.Int).SetBytes(a.AsSlice()), n)
	// The length is a's own, so the bytes always make an address.
	out, _ := netip.AddrFromSlice(sum.FillBytes(make([]byte, a.BitLen()/8)))
	return out
}
