package look

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
)

// Table returns rows as aligned columns without borders, below the titles head in upper case. Each line ends in a
// newline. Cells may hold colours. Empty columns are left out.
func (l Look) Table(head []string, rows [][]string) string {
	t := table.NewWriter()
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
	style.Format.Header = text.FormatDefault
	t.SetStyle(style)
	if len(rows) > 0 {
		t.SuppressEmptyColumns()
	}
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

// Table is like [Look.Table]. If that is wider than the terminal, the last columns get a second line below each row.
func (s Stream) Table(head []string, rows [][]string) string {
	if width, _ := s.Size(); s.Terminal != nil {
		return s.foldedTable(head, rows, width)
	}
	return s.Look.Table(head, rows)
}

func (l Look) foldedTable(head []string, rows [][]string, width int) string {
	isMultiline := slices.ContainsFunc(slices.Concat(rows...), func(cell string) bool { return strings.Contains(cell, "\n") })
	for kept := len(head); kept > 1 && !isMultiline; kept-- {
		var first [][]string
		for _, row := range rows {
			first = append(first, row[:min(kept, len(row))])
		}
		lines := slices.Collect(strings.Lines(l.Table(head[:kept], first)))
		if slices.ContainsFunc(lines, func(line string) bool { return ansi.StringWidth(line) > width }) {
			continue
		}
		if len(lines) != 1+len(rows) { // a table without rows, or with empty ones
			break
		}
		for i, row := range rows {
			lines[1+i] += l.foldedCells(head, row, kept)
		}
		return strings.Join(lines, "")
	}
	return l.Table(head, rows)
}

// foldedCells returns a line with the cells of row from first on, each behind its title. It is "" if all are empty.
func (l Look) foldedCells(head, row []string, first int) string {
	var cells []string
	for i := first; i < min(len(head), len(row)); i++ {
		if row[i] != "" {
			cells = append(cells, strings.TrimSpace(l.Dim.Render(strings.ToLower(head[i]))+" "+row[i]))
		}
	}
	if len(cells) == 0 {
		return ""
	}
	return "  " + strings.Join(cells, "  ") + "\n"
}

// Pad returns s with exactly width columns: padded with spaces, or shortened by Trim.
func (g glyphs) Pad(s string, width int) string {
	s = g.Trim(s, width)
	return s + strings.Repeat(" ", max(0, width-ansi.StringWidth(s)))
}

// Trim shortens s to at most width columns by replacing its middle with an ellipsis. Below 8 columns it cuts the end.
func (g glyphs) Trim(s string, width int) string {
	n := ansi.StringWidth(s)
	if n <= width {
		return s
	}
	if width < 8 {
		return ansi.Truncate(s, max(0, width), "")
	}
	tail := (width - 1) * 3 / 5
	return ansi.Truncate(s, width-1-tail, "") + g.Cut + ansi.TruncateLeft(s, n-tail, "")
}

// TrimEnd shortens s to at most width characters by replacing its end with an ellipsis.
func (g glyphs) TrimEnd(s string, width int) string {
	if len([]rune(s)) <= width {
		return s
	}
	return strings.TrimRight(string([]rune(s)[:max(0, width-1)]), ", ") + g.Cut
}

// Duration formats d for people: "0.4s", "31.2s", "2m04s", "1h02m".
func Duration(d time.Duration) string {
	switch {
	case d < 0:
		return "0.0s"
	case d < 99950*time.Millisecond:
		return fmt.Sprintf("%.1fs", d.Seconds())
	case d < time.Hour:
		d = d.Round(time.Second)
		return fmt.Sprintf("%dm%02ds", d/time.Minute, d%time.Minute/time.Second)
	}
	d = d.Round(time.Minute)
	return fmt.Sprintf("%dh%02dm", d/time.Hour, d%time.Hour/time.Minute)
}

// Seconds formats a number of seconds as [Duration] does.
func Seconds(s float64) string { return Duration(time.Duration(s * float64(time.Second))) }

// Bytes formats n bytes in decimal units, with at most three digits: "812 B", "4.1 kB", "480 MB".
func Bytes(n int64) string {
	value, unit := float64(n), "B"
	for _, next := range []string{"kB", "MB", "GB", "TB"} {
		if value < 999.5 {
			break
		}
		value, unit = value/1000, next
	}
	if unit == "B" || value >= 9.95 {
		return fmt.Sprintf("%.0f %s", value, unit)
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// Amount formats progress as "210/480 MB" if total counts bytes according to [IsBytes], and otherwise as "2/3".
func Amount(done, total int64) string {
	if !IsBytes(total) {
		return fmt.Sprintf("%d/%d", done, total)
	}
	d, t := Bytes(done), Bytes(total)
	dn, du, _ := strings.Cut(d, " ")
	if tn, tu, _ := strings.Cut(t, " "); du == tu {
		return dn + "/" + tn + " " + tu
	}
	return d + "/" + t
}

// IsBytes guesses whether the total of a progress event counts bytes and not items. Most events have no unit, so it reports
// true from 10,000 on.
func IsBytes(total int64) bool { return total >= 10_000 }

// Plural returns n followed by noun, in the plural unless n is 1: "1 node", "2 nodes", "3 binaries".
func Plural(n int, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "y"):
		noun = strings.TrimSuffix(noun, "y") + "ies"
	default:
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Wrap breaks the lines of s at spaces, so that they have at most width columns. A longer word stays whole, and so does
// one with hyphens.
func Wrap(s string, width int) string {
	var out strings.Builder
	for line := range strings.Lines(s) {
		column := 0
		for i, word := range strings.Split(line, " ") {
			length := ansi.StringWidth(word)
			switch {
			case i > 0 && column > 0 && length > 0 && column+1+length > width:
				out.WriteByte('\n')
				column = 0
			case i > 0:
				out.WriteByte(' ')
				column++
			}
			out.WriteString(word)
			column += length
		}
	}
	return out.String()
}
