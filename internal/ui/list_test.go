package ui

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

func TestStreamedOutputIsThatOfTheWhole(t *testing.T) {
	items := []any{map[string]any{"a": "<1>", "text": "two\nlines\n"}, map[string]any{"b": []any{"x"}, "text": "blank end\n\n"}}
	head, rows := []string{"kind", "name", "created"}, [][]string{{"Secret", "", "today"}, {"CustomResourceDefinition", "größe", "then"}}
	for _, format := range []Format{Text, JSON, YAML} {
		var whole, streamed strings.Builder
		err := New(&whole, io.Discard, format).Table(map[string]any{"apiVersion": "v1", "kind": "List", "items": items}, head, rows)
		if o := New(&streamed, io.Discard, format); o.IsText() {
			err = errors.Join(err, o.LongTable(head, slices.Values(rows)))
		} else {
			err = errors.Join(err, o.ObjectList(func(print func(any) error) error { return errors.Join(print(items[0]), print(items[1])) }))
		}
		if err != nil || streamed.String() != whole.String() {
			t.Errorf("%s: got %v and\n%s\nwant\n%s", format, err, &streamed, &whole)
		}
	}
}

func TestEmptyObjectList(t *testing.T) {
	for format, want := range map[Format]string{YAML: "\nitems: []\n", JSON: "\"items\": [\n  ],"} {
		var got strings.Builder
		err := New(&got, io.Discard, format).ObjectList(func(func(any) error) error { return nil })
		if err != nil || !strings.Contains(got.String(), want) {
			t.Errorf("%s: got %v and\n%s\nwant %q in it", format, err, &got, want)
		}
	}
}
