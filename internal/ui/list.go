package ui

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/ui/look"
)

// IsText reports whether the output is for people.
func (o *Output) IsText() bool { return o.format == Text }

// LongTable is like [Output.Table] for text, and for more rows than should be held in memory. It reads rows twice. Their
// cells must have no colours.
func (o *Output) LongTable(head []string, rows iter.Seq[[]string]) error {
	widths, titles := make([]int, len(head)), make([]string, len(head))
	for i, title := range head {
		widths[i], titles[i] = len(title), o.out.Dim.Render(strings.ToUpper(title))
	}
	for row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], text.StringWidthWithoutEscSequences(cell))
		}
	}
	out := bufio.NewWriter(o.out.W)
	safe := look.NewSafeWriter(out)
	write := func(row []string) {
		var line strings.Builder
		for i, cell := range row {
			line.WriteString(text.Pad(cell, widths[i]+2, ' '))
		}
		fmt.Fprintln(safe, strings.TrimRight(line.String(), " ")) // Flush has the error
	}
	write(titles)
	for row := range rows {
		write(row)
	}
	return out.Flush()
}

// ObjectList prints a Kubernetes List as JSON or YAML, one item at a time. each must call print for each item.
func (o *Output) ObjectList(each func(print func(item any) error) error) error {
	if documents, isYAML := o.out.W.(yamlDocuments); isYAML {
		return printList(documents.w, each, listSyntax{
			begin: "---\napiVersion: v1\nitems:", first: "\n", between: "\n", none: " []", end: "\nkind: List\n",
			encode: func(item any) ([]byte, error) { return yaml.Marshal([]any{item}) },
		})
	}
	return printList(o.out.W, each, listSyntax{
		begin: "{\n  \"apiVersion\": \"v1\",\n  \"items\": [", first: "\n    ", between: ",\n    ", end: "\n  ],\n  \"kind\": \"List\"\n}\n",
		encode: func(item any) ([]byte, error) {
			var out bytes.Buffer
			enc := json.NewEncoder(&out)
			enc.SetIndent("    ", "  ")
			enc.SetEscapeHTML(false)
			err := enc.Encode(item)
			return out.Bytes(), err
		},
	})
}

// listSyntax is the text around the items of a list.
type listSyntax struct {
	begin, first, between, end string
	none                       string // stands in the place of the items if there are none
	encode                     func(item any) ([]byte, error)
}

// printList leaves the list without its end if each fails, so that nobody takes it for whole.
func printList(w io.Writer, each func(print func(item any) error) error, s listSyntax) error {
	out, before := bufio.NewWriter(w), s.first
	fmt.Fprint(out, s.begin)
	err := each(func(item any) error {
		encoded, err := s.encode(item)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "%s%s", before, bytes.TrimSuffix(encoded, []byte("\n")))
		before, s.none = s.between, ""
		return err
	})
	if err == nil {
		fmt.Fprint(out, s.none, s.end)
	}
	return cmp.Or(err, out.Flush())
}
