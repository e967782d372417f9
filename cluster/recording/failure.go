package recording

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"strings"
	"time"
)

// Failure describes the panic of an actor. A broker writes it to a file, as JSON.
type Failure struct {
	Format  int       `json:"format"` // formatVersion
	Version string    `json:"version"`
	Broker  int32     `json:"broker"`
	Actor   string    `json:"actor"`
	At      time.Time `json:"at"`
	Reason  string    `json:"reason"`
	Stack   string    `json:"stack"`
	// Messages has the types of the last messages to the actor, oldest first. The last one has caused the panic.
	Messages []string `json:"messages"`
	// Rules is the path of the package with the rules of the actor, and Calls has the last calls to them. Both are empty if calls to these
	// rules are not recorded.
	Rules string   `json:"rules,omitempty"`
	Calls []string `json:"calls,omitempty"`
}

const formatVersion = 1

// Encode returns the content of the file.
func (f *Failure) Encode() []byte {
	f.Format = formatVersion
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	_ = encoder.Encode(f) // fails only for types that JSON does not have
	return b.Bytes()
}

// Decode reads the content of a file that a broker has written.
func Decode(content []byte) (*Failure, error) {
	f := new(Failure)
	if err := json.Unmarshal(content, f); err != nil {
		return nil, fmt.Errorf("this is not the record of a failure that a broker writes after the panic of an actor: %w", err)
	}
	if f.Format != formatVersion {
		return nil, fmt.Errorf("this program reads format %d, but the file has format %d: use troupe %s", formatVersion, f.Format, f.Version)
	}
	return f, nil
}

// ErrNoCalls means that the calls to the rules of an actor are not recorded.
var ErrNoCalls = errors.New("the record has no calls from which a test could be made, only the stack of the panic")

// Test returns the source of a Go test that repeats the panic. The test belongs in the package f.Rules.
func (f *Failure) Test() ([]byte, error) {
	if len(f.Calls) == 0 {
		return nil, ErrNoCalls
	}
	body, standard, own, times := strings.Join(f.Calls, "\n\t"), "", "", ""
	used, err := packagesOf(body)
	if err != nil {
		return nil, fmt.Errorf("the calls in the record are not valid Go: %w", err)
	}
	if used["regexp"] {
		standard += "\t\"regexp\"\n"
	}
	standard += "\t\"testing\"\n"
	if used["at"] || used["time"] {
		standard += "\t\"time\"\n"
	}
	if used["at"] {
		times = "at := func(nanoseconds int64) time.Time { return time.Unix(1_000_000_000, nanoseconds) }\n\t"
	}
	for _, name := range []string{"cluster/recording", "wire"} {
		if used[path.Base(name)] {
			own += "\t\"github.com/troupe-mq/troupe/" + name + "\"\n"
		}
	}
	if own != "" {
		own = "\n" + own
	}
	reason := strings.ReplaceAll(strings.TrimSpace(f.Reason), "\n", "\n//\t")
	at := f.At.Format(time.RFC3339)
	return fmt.Appendf(nil, testSource, path.Base(f.Rules), standard+own, f.Actor, f.Broker, f.Version, at, reason, times+body), nil
}

// packagesOf returns the names that Go statements use before a dot, such as packages. It also returns the functions
// that the statements call without a package, such as at.
func packagesOf(statements string) (map[string]bool, error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", "package p\nfunc f() {\n"+statements+"\n}", parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	names := make(map[string]bool)
	for n := range ast.Preorder(file) {
		var of ast.Expr
		switch n := n.(type) {
		case *ast.SelectorExpr:
			of = n.X
		case *ast.CallExpr:
			of = n.Fun
		}
		if name, ok := of.(*ast.Ident); ok {
			names[name.Name] = true
		}
	}
	return names, nil
}

const testSource = `package %s

import (
%s)

// TestRecordedFailure repeats the last calls that %s on broker %d has made to its rules.
// This actor of troupe %s panicked at %s:
//
//	%s
func TestRecordedFailure(*testing.T) {
	%s
}
`
