// Package console uses the web console of brokers in a headless Chromium. Like a person, it finds links, buttons and fields by
// their names.
//
//	console_test.go   uses every page of a cluster of three brokers, also after one of them was killed
//	report_test.go    uses the reports of troupe chaos, which are files
//	screenshots/      command that takes the screenshots of cmd/manual/OPERATING.md
//
//	          JSON lines on stdin and stdout
//	Browser ────────────────────────────────── driver.js ── Playwright ── Chromium
//
// ".ci/run clients" installs Chromium, and the npm packages of package.json.
package console

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// ErrMissing means that Chromium, Node.js or the npm packages are not installed.
var ErrMissing = errors.New("not installed; \".ci/run clients\" installs it")

// Browser is a Chromium with one page. After the first error, its methods do nothing, so a caller can check Err after several
// steps.
type Browser struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Scanner
	err error
}

// request asks driver.js for one step in the browser, such as a click. Fields that the step does not need are
// empty.
type request struct {
	Op     string            `json:"op"`
	URL    string            `json:"url,omitempty"`
	Name   string            `json:"name,omitempty"`   // of a link, a button, a summary or a field
	Fields map[string]string `json:"fields,omitempty"` // by label
	Text   string            `json:"text,omitempty"`
	Path   string            `json:"path,omitempty"` // of a screenshot
	Width  int               `json:"width,omitempty"`
	Height int               `json:"height,omitempty"`
	Scheme string            `json:"scheme,omitempty"`
}

type answer struct {
	Error    string   `json:"error"`
	Text     string   `json:"text"`
	Links    []string `json:"links"`
	Problems []string `json:"problems"`
}

// Start starts a headless Chromium. It returns ErrMissing if Chromium or an npm package is not installed.
func Start(ctx context.Context) (*Browser, error) {
	module, err := testbed.ModuleDir(ctx)
	if err != nil {
		return nil, err
	}
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		return nil, fmt.Errorf("chromium: %w", ErrMissing)
	}
	b := &Browser{cmd: exec.Command("node", "driver.js", chromium)}
	b.cmd.Dir = filepath.Join(module, "bench/clients/console")
	if _, err := os.Stat(filepath.Join(b.cmd.Dir, "node_modules/playwright-core")); err != nil {
		return nil, fmt.Errorf("playwright-core: %w", ErrMissing)
	}
	b.cmd.Stderr = os.Stderr
	if b.in, err = b.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := b.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	b.out = bufio.NewScanner(out)
	b.out.Buffer(nil, 16<<20)
	return b, b.cmd.Start()
}

// Close ends the browser.
func (b *Browser) Close() error {
	b.in.Close() // driver.js ends at the end of its input
	return b.cmd.Wait()
}

// Err returns the error of the first step that failed.
func (b *Browser) Err() error { return b.err }

// Open opens a page.
func (b *Browser) Open(url string) { b.do(request{Op: "open", URL: url}) }

// Click clicks a link, a button, or the summary of an element "details".
func (b *Browser) Click(name string) { b.do(request{Op: "click", Name: name}) }

// Submit looks for the form that has a certain button, fills its fields, and clicks the button. The further arguments are
// pairs: the label of a field, and then its text.
func (b *Browser) Submit(button string, fields ...string) {
	r := request{Op: "submit", Name: button, Fields: map[string]string{}}
	for i := 0; i < len(fields); i += 2 {
		r.Fields[fields[i]] = fields[i+1]
	}
	b.do(r)
}

// Download clicks a link or a button, and returns the file that the browser saves.
func (b *Browser) Download(name string) string { return b.do(request{Op: "download", Name: name}).Text }

// Press moves the focus to the field with a certain label, and presses a key there.
func (b *Browser) Press(label, key string) { b.do(request{Op: "press", Name: label, Text: key}) }

// See waits until the page shows a text.
func (b *Browser) See(text string) { b.do(request{Op: "see", Text: text}) }

// Links returns the addresses of the pages to which the open page links.
func (b *Browser) Links() []string { return b.do(request{Op: "links"}).Links }

// Audit returns the problems of the page: errors in the console of the browser since the last call, requests to other servers,
// horizontal scrolling, and obstacles for users of a keyboard or a screen reader. The scheme is light or dark.
func (b *Browser) Audit(scheme string) []string {
	return b.do(request{Op: "audit", Scheme: scheme}).Problems
}

// Shoot writes a screenshot of the top of the page to a WebP file.
func (b *Browser) Shoot(path string, width, height int, scheme string) {
	b.do(request{Op: "shoot", Path: path, Width: width, Height: height, Scheme: scheme})
}

func (b *Browser) do(r request) (a answer) {
	if b.err != nil {
		return a
	}
	line, err := json.Marshal(r)
	if err == nil {
		_, err = b.in.Write(append(line, '\n'))
	}
	if err == nil && !b.out.Scan() {
		err = errors.Join(io.ErrUnexpectedEOF, b.out.Err())
	}
	if err == nil {
		err = json.Unmarshal(b.out.Bytes(), &a)
	}
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	if err != nil {
		b.err = fmt.Errorf("%s %s: %w", r.Op, strings.TrimSpace(r.URL+r.Name+" "+r.Text), err)
	}
	return a
}
