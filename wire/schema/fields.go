package schema

import (
	"bytes"
	"math"
	"strconv"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// maxGuessDepth is the nesting up to which Fields tries to read bytes as a message.
const maxGuessDepth = 16

// Fields returns a Protobuf message as a JSON object whose keys are the field numbers, and reports whether the payload
// is such a message. The types are guesses: bytes become text, else a message, else base64. A number of fixed size
// becomes a float if that has an everyday magnitude. A field that occurs several times becomes an array.
func Fields(payload []byte) (json []byte, ok bool) {
	var g guesser
	ok = g.message(payload, 0)
	return g.out, ok
}

type guesser struct {
	output
	stack wireStack
}

// message writes nothing unless the data is a message.
func (g *guesser) message(data []byte, depth int) bool {
	defer func(size int) { g.stack = g.stack[:size] }(len(g.stack))
	values, err := g.stack.push(data)
	if err != nil || len(values) == 0 {
		return false
	}
	g.put("{")
	for len(values) > 0 {
		var own []wireValue
		own, values = cutField(values, values[0].number)
		g.separate()
		g.put(`"` + strconv.Itoa(int(own[0].number)) + `":`)
		if len(own) == 1 {
			g.value(own[0], depth)
			continue
		}
		g.put("[")
		for _, v := range own {
			g.separate()
			g.value(v, depth)
		}
		g.put("]")
	}
	g.put("}")
	return true
}

func (g *guesser) value(v wireValue, depth int) {
	everyday := func(f float64) bool { return math.Abs(f) > 1e-9 && math.Abs(f) < 1e15 }
	single, double := float64(math.Float32frombits(uint32(v.bits))), math.Float64frombits(v.bits)
	switch {
	case v.wireType == protowire.Fixed32Type && everyday(single):
		g.putFloat(single, 32)
	case v.wireType == protowire.Fixed64Type && everyday(double):
		g.putFloat(double, 64)
	case v.wireType != protowire.BytesType && v.wireType != protowire.StartGroupType:
		g.out = strconv.AppendInt(g.out, int64(v.bits), 10)
	default:
		g.blob(v.data, depth)
	}
}

func (g *guesser) blob(data []byte, depth int) {
	binary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	isText := utf8.Valid(data) && !bytes.ContainsFunc(data, binary)
	// The tag of a string in field 1 is a line feed, so many messages are also text.
	mayBeMessage := !isText || bytes.HasPrefix(data, []byte("\n"))
	switch {
	case mayBeMessage && depth < maxGuessDepth && g.message(data, depth+1):
	case isText:
		_ = g.putString(data) // the text is UTF-8
	default:
		g.putBase64(data)
	}
}
