package console

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The test starts at the overview of the console and follows all links, so it also checks new pages. The package
// bench/clients/console tests what needs a real browser, such as the width of the pages and the use of the keyboard.
func TestEveryPageHasValidMarkup(t *testing.T) {
	broker := newFakeBroker()
	broker.group, broker.mirrors = lateGroup(evilName), sampleMirrors()
	address := serve(t, broker)
	known, next := map[string]bool{}, []string{"/", "/topics/missing", "/groups/reset?to=latest"}
	for len(next) > 0 {
		path := next[0]
		next = next[1:]
		_, header, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		if !strings.HasPrefix(header.Get("Content-Type"), "text/html") || strings.HasPrefix(path, "/debug/") {
			continue
		}
		m, err := parseMarkup(body)
		if err != nil {
			t.Fatalf("%s: %v in\n%s", path, err, body)
		}
		for _, problem := range m.problems() {
			t.Errorf("%s: %s", path, problem)
		}
		for _, link := range m.links {
			link, _, _ = strings.Cut(link, "#")
			if strings.HasPrefix(link, "?") {
				own, _, _ := strings.Cut(path, "?")
				link = own + link
			}
			if link != "" && !known[link] {
				known[link], next = true, append(next, link)
			}
		}
	}
	if len(known) < 30 {
		t.Errorf("links = %d, want at least 30", len(known))
	}
}

func TestMarkupCheckFindsProblems(t *testing.T) {
	for page, want := range map[string]string{
		`<h1>A</h1><h2>B</h2><h2>C</h2><h3>D</h3>`: "",
		`<h2>B</h2>`:           "heading h2 skips a level, want h1",
		`<h1>A</h1><h3>B</h3>`: "heading h3 skips a level, want h2",
		`<a id="x" href="/">A</a><b id="x">B</b>`: `two elements have the id "x"`,
		`<a href="https://example.com/">A</a>`:    "https://example.com/ is not on this server",
		`<img src="//example.com/">`:              "//example.com/ is not on this server",
		`<p style="color: red">A</p>`:             "the Content-Security-Policy blocks style on p",
		`<p onclick="x()">A</p>`:                  "the Content-Security-Policy blocks onclick on p",
		`<script>x()</script>`:                    "the Content-Security-Policy blocks the script",
		`<input type=hidden><label for="n">N</label><input id="n"><label>M <input></label>`: "",
		`<input id="n" name="n">`: `field "n" has no label`,
		`<table><tr><th>A</th><th>B</th></tr><tr><td colspan="2">1</td></tr></table>`:              "",
		`<table><tr><th>A</th><th>B</th></tr><tr><td>1</td></tr></table>`:                          "a row has 1 columns, want 2 as in the header",
		`<table><tr><th>A</th><th></th></tr></table>`:                                              "a table header is empty",
		`<table><tr><th>A</th></tr></table><table><tr><th>A</th><th title="B">B</th></tr></table>`: "",
	} {
		m, err := parseMarkup(page)
		if err != nil {
			t.Fatalf("%s: %v", page, err)
		}
		if got := strings.Join(m.problems(), "; "); got != want {
			t.Errorf("problems of %s = %q, want %q", page, got, want)
		}
	}
}

// markup has the links and the fields of an HTML page, and the problems that parseMarkup has found there.
type markup struct {
	links    []string
	found    []string // problems
	ids      map[string]bool
	labelled map[string]bool   // ids of the fields that an element "label" names
	fields   map[string]string // names of the fields that are not inside of an element "label", by id
}

func (m *markup) problem(format string, args ...any) {
	m.found = append(m.found, fmt.Sprintf(format, args...))
}

// problems returns all problems of the page, sorted.
func (m *markup) problems() []string {
	for id, name := range m.fields {
		if !m.labelled[id] {
			m.problem("field %q has no label", name)
		}
	}
	slices.Sort(m.found)
	return m.found
}

// parseMarkup parses an HTML page, and checks its headings, tables, links, scripts and styles.
func parseMarkup(page string) (*markup, error) {
	m := &markup{ids: map[string]bool{}, labelled: map[string]bool{}, fields: map[string]string{}}
	// The decoder ends an element such as <input> only when it reads the next token. So the page needs one more character.
	d := xml.NewDecoder(strings.NewReader(page + "\n"))
	d.Strict, d.AutoClose, d.Entity = false, xml.HTMLAutoClose, xml.HTMLEntity
	var open []string // names of the elements around the current one
	var heading, header, columns int
	var text strings.Builder
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return m, nil
		} else if err != nil {
			return nil, err
		}
		switch token := token.(type) {
		case xml.CharData:
			text.Write(token)
		case xml.StartElement:
			name := token.Name.Local
			open = append(open, name)
			text.Reset()
			m.element(token, slices.Contains(open, "label"))
			switch name {
			case "h1", "h2", "h3", "h4":
				level := int(name[1] - '0')
				if level > heading+1 {
					m.problem("heading %s skips a level, want h%d", name, heading+1)
				}
				heading = level
			case "table":
				header = 0
			case "tr":
				columns = 0
			case "td", "th":
				span, _ := strconv.Atoi(attribute(token, "colspan"))
				columns += max(span, 1)
			}
		case xml.EndElement:
			open = open[:len(open)-1]
			switch token.Name.Local {
			case "th":
				if strings.TrimSpace(text.String()) == "" {
					m.problem("a table header is empty")
				}
			case "tr":
				if header == 0 {
					header = columns
				} else if columns != header {
					m.problem("a row has %d columns, want %d as in the header", columns, header)
				}
			}
		}
	}
}

// element checks the attributes of an HTML element, and notes its links, ids and fields.
func (m *markup) element(e xml.StartElement, inLabel bool) {
	name := e.Name.Local
	for _, a := range e.Attr {
		switch key := a.Name.Local; key {
		case "id":
			if m.ids[a.Value] {
				m.problem("two elements have the id %q", a.Value)
			}
			m.ids[a.Value] = true
		case "href", "src", "action":
			if !strings.HasPrefix(a.Value, "/") && !strings.HasPrefix(a.Value, "?") && !strings.HasPrefix(a.Value, "#") || strings.HasPrefix(a.Value, "//") {
				m.problem("%s is not on this server", a.Value)
			} else if key == "href" {
				m.links = append(m.links, a.Value)
			}
		case "for":
			m.labelled[a.Value] = true
		default:
			if key == "style" || strings.HasPrefix(key, "on") {
				m.problem("the Content-Security-Policy blocks %s on %s", key, name)
			}
		}
	}
	switch name {
	case "script":
		if attribute(e, "src") == "" {
			m.problem("the Content-Security-Policy blocks the script")
		}
	case "input", "select", "textarea":
		if !inLabel && attribute(e, "type") != "hidden" && attribute(e, "aria-label") == "" {
			m.fields[attribute(e, "id")] = attribute(e, "name")
		}
	}
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}
