package clients

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/schema/definition"
)

func TestProtobufTextsMeanTheSameAsDescriptorsOfProtoc(t *testing.T) {
	skipWithBootstrap(t)
	t.Parallel()
	var files []struct{ Name, Text, Descriptor string }
	command := exec.CommandContext(t.Context(), findPython(t, "confluent"), "python/proto_files.py")
	if err := json.Unmarshal([]byte(askJudge(t, command, "")), &files); err != nil || len(files) < 50 {
		t.Fatalf("got %d files, want at least 50; error: %v", len(files), err)
	}
	var registered []definition.File
	for _, file := range files {
		parse := func(text string) *definition.Definition {
			d, err := definition.Parse(definition.Protobuf, text, registered)
			if err != nil {
				t.Fatalf("%s: %v", file.Name, err)
			}
			return d
		}
		want := parse(file.Descriptor)
		same := []string{want.Serialized(), want.Normalized()}
		// The print spells a map out if a nested message follows it. That message has another index in the text.
		if file.Text == "" || !strings.Contains(want.Text(), "option map_entry = true;") {
			same = append(same, file.Text)
		} else if text := parse(file.Text); text.Normalized() == want.Normalized() || len(definition.Check(text, want))+len(definition.Check(want, text)) > 0 {
			t.Errorf("%s, normalized = %s, want a schema that is compatible with %s, but not the same", file.Name, text.Normalized(), want.Normalized())
		}
		for _, text := range same {
			if text != "" && parse(text).Normalized() != want.Normalized() {
				t.Errorf("%s, normalized = %s, want %s", file.Name, parse(text).Normalized(), want.Normalized())
			}
		}
		registered = append(registered, definition.File{Name: file.Name, Text: want.Text()})
	}
	t.Logf("compared %d files", len(files))
}

func TestAvroVerdictsAndPrintsEqualThoseOfJava(t *testing.T) {
	skipWithBootstrap(t)
	t.Parallel()
	const validPairs = 10_000
	command, random := javaCommand(t, "troupe.AvroJudge"), rand.New(rand.NewPCG(1, 2))
	var pairs, ours []string
	counts := map[string]int{}
	for len(pairs)-counts["invalid"] < validPairs {
		reader, writer := randomAvroPair(random)
		answer := judgeAvro(reader, writer)
		counts[answer[0]]++
		pairs, ours = append(pairs, reader+"\t"+writer), append(ours, strings.Join(answer, "\t")+"\n")
	}
	t.Logf("verdicts: %v", counts)
	if min(counts["compatible"], counts["incompatible"]) < validPairs/3 {
		t.Error("each verdict should have at least a third of the pairs")
	}
	theirs := slices.Collect(strings.Lines(askJudge(t, command, strings.Join(pairs, "\n"))))
	if len(theirs) != len(pairs) {
		t.Fatalf("Java judged %d pairs, want %d", len(theirs), len(pairs))
	}
	var differences []string
	for i, pair := range pairs {
		if ours[i] != theirs[i] {
			differences = append(differences, fmt.Sprintf("\npair:   %s\nTroupe: %sJava:   %s", pair, ours[i], theirs[i]))
		}
	}
	if len(differences) > 0 {
		slices.SortFunc(differences, func(a, b string) int { return len(a) - len(b) })
		t.Errorf("%d answers differ; the shortest: %s", len(differences), differences[:min(len(differences), 5)])
	}
}

func askJudge(t *testing.T, command *exec.Cmd, input string) string {
	t.Helper()
	command.Stdin, command.Stderr = strings.NewReader(input), t.Output()
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v", command, err)
	}
	return string(out)
}

// judgeAvro answers like AvroJudge.java.
func judgeAvro(readerText, writerText string) []string {
	reader, readerErr := definition.Parse(definition.Avro, readerText, nil)
	writer, writerErr := definition.Parse(definition.Avro, writerText, nil)
	switch {
	case readerErr != nil || writerErr != nil:
		return []string{"invalid"}
	case len(definition.Check(reader, writer)) > 0:
		return []string{"incompatible", reader.Text(), writer.Text()}
	default:
		return []string{"compatible", reader.Text(), writer.Text()}
	}
}

// randomAvroPair returns a schema and a mutation of it, in any order.
func randomAvroPair(random *rand.Rand) (reader, writer string) {
	g := &avroGenerator{Rand: random}
	root := g.record(3)
	texts := [2]string{root.text(), root.text()}
	for texts[0] == texts[1] || g.IntN(3) == 0 {
		g.mutate(choose(g, g.nodes...))
		texts[1] = root.text()
	}
	first := choose(g, 0, 1, 1) // aliases help only the reader
	return texts[first], texts[1-first]
}

// avroNode is a type or a field. Nodes can form cycles through records.
type avroNode struct {
	kind, name string
	attributes map[string]any
	children   []*avroNode // fields, branches, or the one type of a field, an array or a map
}

func (n *avroNode) text() string {
	text, _ := json.Marshal(n.value(map[string]bool{}))
	return string(text)
}

func (n *avroNode) value(defined map[string]bool) any {
	out := map[string]any{"type": n.kind}
	if n.name != "" {
		if defined[n.name] {
			return n.name
		}
		out["name"], out["namespace"], defined[n.name] = n.name, "", n.kind != "field"
	}
	maps.Copy(out, n.attributes)
	children := []any{}
	for _, child := range n.children {
		children = append(children, child.value(defined))
	}
	switch n.kind {
	case "union":
		return children
	case "record":
		out["fields"] = children
	case "field":
		out["type"] = children[0]
	case "array":
		out["items"] = children[0]
	case "map":
		out["values"] = children[0]
	}
	return out
}

type avroGenerator struct {
	*rand.Rand
	nodes, named []*avroNode
}

func choose[T any](g *avroGenerator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *avroGenerator) node(kind string, children ...*avroNode) *avroNode {
	n := &avroNode{kind: kind, children: children, attributes: map[string]any{}}
	if g.IntN(8) == 0 {
		n.attributes[choose(g, "doc", "property")] = choose[any](g, "é\"\n\x1f</", 12345678.5, 0.00025, []any{nil, true})
	}
	if kind == "record" || kind == "enum" || kind == "fixed" {
		n.name, g.named = g.typeName(), append(g.named, n)
	}
	g.nodes = append(g.nodes, n)
	return n
}

// typeName has few results, so that short names and aliases often meet.
func (g *avroGenerator) typeName() string {
	return choose(g, "a.A", "a.B", "a.C", "b.A", "b.B", "b.C", "a.b.A", "a.b.B", "a.map", "D", "E")
}

func (g *avroGenerator) record(depth int) *avroNode {
	n := g.node("record")
	for range 1 + g.IntN(3) {
		n.children = append(n.children, g.field(depth-1))
	}
	return n
}

func (g *avroGenerator) field(depth int) *avroNode {
	n := g.node("field", g.anyType(depth))
	n.name = fmt.Sprint("f", len(g.nodes))
	defaults := map[string]any{"null": nil, "boolean": true, "int": -1, "long": 1 << 40, "float": 0.5, "double": "NaN", "string": "", "array": []any{}}
	t := n.children[0]
	if t.kind == "union" {
		t = choose(g, t.children...)
	}
	if value, ok := defaults[t.kind]; ok && g.IntN(3) == 0 {
		n.attributes["default"] = value
	}
	return n
}

func (g *avroGenerator) anyType(depth int) *avroNode {
	if depth <= 0 || g.IntN(3) > 0 {
		return g.branch(depth)
	}
	return g.node("union", []*avroNode{g.branch(depth), g.branch(depth), g.node("null")}[g.IntN(2):]...)
}

func (g *avroGenerator) branch(depth int) (n *avroNode) {
	switch choice := g.IntN(12); {
	case choice < 3 && depth > 0:
		n = g.record(depth)
	case choice < 5 && depth > 0:
		n = g.node(choose(g, "array", "map"), g.anyType(depth-1))
	case choice == 5:
		n = choose(g, g.named...)
	case choice == 6 || choice == 7:
		n = g.node(choose(g, "enum", "enum", "fixed", "bytes"))
		g.vary(n)
	default:
		n = g.node("int")
		g.vary(n)
	}
	return n
}

// vary chooses new details for a type without children.
func (g *avroGenerator) vary(n *avroNode) {
	switch n.kind {
	case "enum":
		n.attributes["symbols"], n.attributes["default"] = []string{"W", "X", "Y", "Z"}[g.IntN(2):2+g.IntN(3)], choose[any](g, "X", nil, nil)
	case "fixed", "bytes":
		maps.Copy(n.attributes, map[string]any{"logicalType": "decimal", "size": 8 + g.IntN(2), "precision": 4 + g.IntN(5), "scale": g.IntN(3)})
	default:
		n.kind = choose(g, "boolean", "int", "long", "float", "double", "string", "bytes")
	}
}

func (g *avroGenerator) mutate(n *avroNode) {
	switch {
	case n.name != "" && g.IntN(3) == 0:
		g.rename(n)
	case len(n.children) == 0:
		g.vary(n)
	case len(n.children) > 1 && g.IntN(2) == 0:
		g.Shuffle(len(n.children), func(i, j int) { n.children[i], n.children[j] = n.children[j], n.children[i] })
		n.children = n.children[g.IntN(2):]
	case n.kind == "record":
		n.children = append(n.children, g.field(1))
	case n.kind == "union":
		n.children = append(n.children, g.branch(1))
	case g.IntN(2) == 0:
		n.children[0] = g.node("union", g.branch(1), n.children[0])
	default:
		n.children[0] = g.anyType(1)
	}
}

// rename mostly keeps the old name as an alias, with or without its namespace.
func (g *avroGenerator) rename(n *avroNode) {
	short := n.name[strings.LastIndex(n.name, ".")+1:]
	n.attributes["aliases"] = []string{choose(g, n.name, n.name, short, g.typeName())}
	if n.kind == "field" {
		n.name = fmt.Sprint("f", g.IntN(len(g.nodes)))
	} else {
		n.name = g.typeName()
	}
}
