package vulncheck

import (
	"bytes"
	"debug/elf"
	"debug/macho"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// symbol is a function as the database names it: Server.Serve in net/http.
type symbol struct {
	Package string `json:"pkg"`
	Name    string `json:"name"`
}

// linkedFunctions lists the functions in an executable. govulncheck cannot do that for a stripped one, and then reports
// every flaw of every module. But the runtime keeps a table of names for stack traces. The linker writes every linked
// function into it, and every function that was inlined into one.
func linkedFunctions(executable []byte) ([]symbol, error) {
	table, err := pclntab(executable)
	if err != nil {
		return nil, err
	}
	names, err := functionNames(table)
	if err != nil {
		return nil, err
	}
	var all []symbol
	seen := map[symbol]bool{}
	for name := range strings.SplitSeq(names, "\x00") {
		for _, s := range symbolsOf(name) {
			if !seen[s] {
				seen[s] = true
				all = append(all, s)
			}
		}
	}
	if !seen[symbol{"runtime", "main"}] {
		return nil, errors.New("its table of functions lacks runtime.main, so it was not read correctly")
	}
	return all, nil
}

// pclntab returns the section with the runtime's tables.
func pclntab(executable []byte) ([]byte, error) {
	if f, err := elf.NewFile(bytes.NewReader(executable)); err == nil {
		for _, s := range f.Sections {
			if strings.HasSuffix(s.Name, ".gopclntab") {
				return s.Data()
			}
		}
	}
	if f, err := macho.NewFile(bytes.NewReader(executable)); err == nil && f.Section("__gopclntab") != nil {
		return f.Section("__gopclntab").Data()
	}
	return nil, errors.New("its functions cannot be listed: expected an ELF or Mach-O file with a section gopclntab")
}

// functionNames returns the names in a pclntab. A zero byte ends each.
func functionNames(table []byte) (string, error) {
	const sinceGo120 = 0xfffffff1
	var header struct { // runtime.pcHeader on a 64-bit machine
		Magic       uint32
		_           [3]byte
		PointerSize uint8
		_           [3]uint64
		Start, End  uint64 // of the names; the next table starts at End
	}
	if _, err := binary.Decode(table, binary.LittleEndian, &header); err != nil {
		return "", fmt.Errorf("header of gopclntab: %w", err)
	}
	if header.Magic != sinceGo120 || header.PointerSize != 8 {
		return "", fmt.Errorf("gopclntab has format %#x with pointers of %d bytes, expected %#x with 8: add the format to internal/bundle/vulncheck/functions.go",
			header.Magic, header.PointerSize, uint32(sinceGo120))
	}
	if header.Start >= header.End || header.End > uint64(len(table)) {
		return "", fmt.Errorf("gopclntab has %d bytes, but claims names from byte %d to %d",
			len(table), header.Start, header.End)
	}
	return string(table[header.Start:header.End]), nil
}

// symbolsOf translates one of the linker's names. A.B can be a method of A or a closure in A, so it gives both A and A.B.
// A type and a function never share a name, so the wrong one matches nothing.
func symbolsOf(name string) []symbol {
	name = withoutTypeArguments(name)
	last := strings.LastIndexByte(name, '/') + 1
	base, function, ok := strings.Cut(name[last:], ".")
	path, err := url.PathUnescape(name[:last] + base) // the linker writes yaml.v3 as yaml%2ev3
	if !ok || err != nil || strings.Contains(path, ":") {
		return nil // assembly, C, or generated code such as type:.eq
	}
	function, _, _ = strings.Cut(function, "-") // method values end in -fm, loop bodies in -range1
	words := strings.Split(function, ".")
	first := strings.Trim(words[0], "(*)")
	if len(words) == 1 {
		return []symbol{{path, first}}
	}
	return []symbol{{path, first}, {path, first + "." + words[1]}}
}

func withoutTypeArguments(name string) string {
	var out strings.Builder
	depth := 0
	for _, r := range name {
		switch {
		case r == '[':
			depth++
		case r == ']':
			depth--
		case depth == 0:
			out.WriteRune(r)
		}
	}
	return out.String()
}
