package look

import (
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
)

// Table returns rows as aligned columns without borders, below the titles head in upper case. Each line ends in a
// newline. Cells may hold colours.
func (l Look) Table(head []string, rows [][]string) string {
	t := table.NewWriter()
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
	style.Format.Header = text.FormatDefault
	t.SetStyle(style)
	cells := table.Row{}
	for _, h := range head {
		cells = append(cells, l.Dim.Render(strings.ToUpper(h)))
	}
	t.AppendHeader(cells)
	for _, r := range rows {
		cells := table.Row{}
		for _, c := range r {
			cells = append(cells, c)
		}
		t.AppendRow(cells)
	}
	var b strings.Builder
	for _, line := range strings.Split(t.Render(), "\n") {
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}
