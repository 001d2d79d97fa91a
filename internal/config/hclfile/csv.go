package hclfile

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
)

// csvDecodeFunc is csvdecode(text). Unlike Terraform's, it skips the rows and columns of empty cells that spreadsheets write.
func csvDecodeFunc() function.Function {
	return dynamicFunc(oneString("text"), nil, func(args []cty.Value) (cty.Value, error) {
		rows, err := readRows(args[0].AsString())
		if err != nil {
			return cty.NilVal, err
		}
		columns, err := findColumns(rows)
		if err != nil {
			return cty.NilVal, err
		}
		objects := make([]cty.Value, len(rows))
		for i, row := range rows {
			cells := map[string]cty.Value{}
			for name, column := range columns {
				cells[name] = cty.StringVal(row.cells[column])
			}
			objects[i] = cty.ObjectVal(cells)
		}
		if len(rows) == 1 {
			return cty.ListValEmpty(objects[0].Type()), nil
		}
		return cty.ListVal(objects[1:]), nil
	})
}

type row struct {
	line  int
	cells []string
}

func filled(cell string) bool { return strings.TrimSpace(cell) != "" }

const headerFirst = "The first row must name the columns: remove any title above it"

// readRows returns the rows that are not empty. There is at least one, and all have the same length.
func readRows(text string) (rows []row, _ error) {
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	if strings.Contains(strings.TrimSpace(first), "\r") {
		return nil, errors.New("its lines end in a carriage return alone. Save it as \"CSV UTF-8\"")
	}
	for _, other := range []struct{ sign, name string }{{";", "semicolons"}, {"\t", "tabs"}, {"|", "bars"}} {
		if strings.Count(first, other.sign) > strings.Count(first, ",") {
			return nil, fmt.Errorf("its columns are separated by %s. Save it with commas", other.name)
		}
	}
	reader := csv.NewReader(strings.NewReader(text))
	reader.FieldsPerRecord = -1
	for {
		cells, err := reader.Read()
		switch {
		case errors.Is(err, io.EOF) && len(rows) == 0:
			return nil, errors.New("it is empty. Expected a row that names the columns")
		case errors.Is(err, io.EOF):
			return rows, nil
		case err != nil:
			return nil, err
		case !slices.ContainsFunc(cells, filled):
			continue
		}
		line, _ := reader.FieldPos(0)
		if rows = append(rows, row{line, cells}); len(cells) != len(rows[0].cells) {
			return nil, fmt.Errorf("line %d has %d cells, and line %d has %d. %s, and give each row a cell for each column",
				line, len(cells), rows[0].line, len(rows[0].cells), headerFirst)
		}
	}
}

// findColumns returns the index of each column by its name in the first row.
func findColumns(rows []row) (map[string]int, error) {
	columns := map[string]int{}
	for i, name := range rows[0].cells {
		_, twice := columns[name]
		switch {
		case !slices.ContainsFunc(rows, func(r row) bool { return filled(r.cells[i]) }):
		case twice && !filled(name):
			return nil, fmt.Errorf("column %d has no name on line %d. %s", i+1, rows[0].line, headerFirst)
		case twice:
			return nil, fmt.Errorf("two columns have the name %q on line %d", name, rows[0].line)
		default:
			columns[name] = i
		}
	}
	return columns, nil
}
