package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

// table contains rows and columns, with two spaces between columns. It can be narrowed to the width of a terminal.
type table struct {
	facts         [][]string // name and value of each column that was removed because it had the same value in all rows
	header        []string   // nil for none
	rows          [][]string
	overflow      []string // for each row, the cells that did not fit; nil if all fit
	twoLineHeader bool     // the header has two lines
}

// writeTable writes rows under a header, which may be nil. It aligns numbers to the right, and escapes cells with printable. It
// reduces the width only if w is a terminal. Other output keeps its layout, because a program may parse it.
func writeTable(w io.Writer, header []string, rows [][]string) error {
	t := table{header: header}
	for _, row := range rows {
		shown := make([]string, len(row))
		for column, cell := range row {
			shown[column] = printable(cell) // the text may come from a client, and have control characters
		}
		t.rows = append(t.rows, shown)
	}
	if width := terminalWidth(w); width > 0 && header != nil {
		t.fit(width)
	}
	_, err := io.WriteString(w, t.String())
	return err
}

// writeFacts writes pairs of a name and a value, an empty line, and a table.
func writeFacts(w io.Writer, facts [][]string, header []string, rows [][]string) error {
	if err := writeTable(w, nil, facts); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(w) // the next write returns the same error
	return writeTable(w, header, rows)
}

// terminalWidth returns the number of columns of a terminal, or 0 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	file, ok := w.(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// fit takes up to three steps to reduce the table to the given width. First it splits the header into two lines. Then
// it removes columns that have the same cell in all rows, and shows these cells once above the table. Finally it moves
// the cells of the widest columns to lines below each row.
func (t *table) fit(width int) {
	if t.width() <= width || len(t.rows) == 0 {
		return
	}
	t.twoLineHeader = true
	for t.width() > width {
		column := t.widest(t.constant)
		if column < 0 {
			break
		}
		t.facts = append(t.facts, []string{t.header[column], t.rows[0][column]})
		t.remove(column)
	}
	for t.width() > width && len(t.header) > 1 {
		column := t.widest(func(column int) bool { return column > 0 }) // the first column identifies the row
		if t.overflow == nil {
			t.overflow = make([]string, len(t.rows))
		}
		for i, row := range t.rows {
			cell := "  " + t.header[column] + " " + row[column]
			last := t.overflow[i][strings.LastIndexByte(t.overflow[i], '\n')+1:]
			if last != "" && utf8.RuneCountInString(last+cell) > width {
				t.overflow[i] += "\n"
			}
			t.overflow[i] += cell
		}
		t.remove(column)
	}
}

// constant reports whether a column has the same cell in all rows. It returns false for the first column.
func (t *table) constant(column int) bool {
	return column > 0 && len(t.rows) > 1 && !slices.ContainsFunc(t.rows, func(row []string) bool { return row[column] != t.rows[0][column] })
}

// widest returns the widest column for which allowed returns true, or -1 if there is none.
func (t *table) widest(allowed func(column int) bool) int {
	found, widths := -1, t.widths()
	for column := range t.header {
		if allowed(column) && (found < 0 || widths[column] > widths[found]) {
			found = column
		}
	}
	return found
}

func (t *table) remove(column int) {
	t.header = slices.Delete(slices.Clone(t.header), column, column+1)
	for i, row := range t.rows {
		t.rows[i] = slices.Delete(row, column, column+1)
	}
}

func (t *table) width() int {
	sum := -2
	for _, width := range t.widths() {
		sum += width + 2
	}
	return sum
}

// widths returns the width of each column.
func (t *table) widths() []int {
	var widths []int
	for _, row := range slices.Concat(t.headings(), t.rows) {
		for column, cell := range row {
			if column == len(widths) {
				widths = append(widths, 0)
			}
			widths[column] = max(widths[column], utf8.RuneCountInString(cell))
		}
	}
	return widths
}

// headings returns the lines of the header.
func (t *table) headings() [][]string {
	switch {
	case t.header == nil:
		return nil
	case !t.twoLineHeader:
		return [][]string{t.header}
	}
	upper, lower := make([]string, len(t.header)), make([]string, len(t.header))
	for column, name := range t.header {
		lower[column] = name
		if at := strings.LastIndexAny(name, " -"); at > 0 {
			upper[column], lower[column] = strings.TrimRight(name[:at+1], " "), name[at+1:]
		}
	}
	if strings.Join(upper, "") == "" {
		return [][]string{lower}
	}
	return [][]string{upper, lower}
}

// String returns the lines of the table.
func (t *table) String() string {
	var out strings.Builder
	if len(t.facts) > 0 {
		facts := table{rows: t.facts}
		out.WriteString(facts.String() + "\n")
	}
	widths, numeric, headings := t.widths(), numericColumns(t.rows, len(t.widths())), t.headings()
	for i, row := range slices.Concat(headings, t.rows) {
		var line strings.Builder
		for column, cell := range row {
			padding := strings.Repeat(" ", widths[column]-utf8.RuneCountInString(cell))
			if column > 0 {
				line.WriteString("  ")
			}
			if numeric[column] {
				line.WriteString(padding + cell)
			} else {
				line.WriteString(cell + padding)
			}
		}
		out.WriteString(strings.TrimRight(line.String(), " ") + "\n")
		if i >= len(headings) && t.overflow != nil {
			out.WriteString(t.overflow[i-len(headings)] + "\n")
		}
	}
	return out.String()
}

// numericColumns reports for each column whether its cells have only digits and signs. A cell may be empty, or a dash instead of a number.
func numericColumns(rows [][]string, columns int) []bool {
	numeric := make([]bool, columns)
	for column := range numeric {
		numeric[column] = len(rows) > 0
		for _, row := range rows {
			if column < len(row) && strings.Trim(row[column], "+-0123456789") != "" {
				numeric[column] = false
			}
		}
	}
	return numeric
}

// writeTables writes the tables that have rows, with empty lines between them.
func writeTables(w io.Writer, tables ...table) error {
	for i, t := range slices.DeleteFunc(tables, func(t table) bool { return len(t.rows) == 0 }) {
		if i > 0 {
			_, _ = fmt.Fprintln(w) // the next write returns the same error
		}
		if err := writeTable(w, t.header, t.rows); err != nil {
			return err
		}
	}
	return nil
}

// labelled returns a row with a label for each text that is not empty.
func labelled(label string, texts ...string) (rows [][]string) {
	for _, text := range texts {
		if text != "" {
			rows = append(rows, []string{label, text})
		}
	}
	return rows
}
