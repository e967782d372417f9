package schema

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// avroEncoder converts one result of parseJSON to a payload.
type avroEncoder struct {
	output
	steps     int  // left
	inDefault bool // whether the value is a default, which has bytes as one character each, and unions without tags
}

func (t *avroType) encode(dst, text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	e := avroEncoder{output: newOutput(dst, text), steps: maxSteps(text)}
	if t.kind == avroBytes { // for this schema, Confluent's serializers write no length
		data, err := e.bytesOf(t, value)
		return append(dst, data...), err
	}
	err = e.value(t, value, 0)
	return e.out, err
}

func (e *avroEncoder) putCount(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func (e *avroEncoder) value(t *avroType, value any, depth int) error {
	if e.steps--; e.steps < 0 {
		return errTooHard
	}
	if err := e.check(depth); err != nil {
		return err
	}
	text, isText := value.(string)
	items, isArray := value.([]any)
	members, isObject := value.(object)
	truth, isBool := value.(bool)
	switch {
	case t.kind == avroNull && value == nil:
	case t.kind == avroBoolean && truth:
		e.put("\x01")
	case t.kind == avroBoolean && isBool:
		e.put("\x00")
	case t.kind == avroInt || t.kind == avroLong:
		return e.integer(t, value)
	case t.kind == avroFloat || t.kind == avroDouble:
		return e.float(t, value)
	case t.kind == avroString && isText:
		e.putCount(len(text))
		e.put(text)
	case t.kind == avroBytes || t.kind == avroFixed:
		return e.blob(t, value)
	case t.kind == avroEnum:
		index, ok := t.index[text]
		if !ok || !isText {
			return mismatch(value, t.choices())
		}
		e.putCount(index)
	case t.kind == avroArray && isArray:
		return e.array(t, items, depth)
	case t.kind == avroMap && isObject:
		return e.entries(t, members, depth)
	case t.kind == avroRecord && isObject:
		return e.record(t, members, depth)
	case t.kind == avroUnion:
		return e.union(t, value, depth)
	default:
		return mismatch(value, t.name)
	}
	return nil
}

// choices lists the first members of an enum or a union for an error.
func (t *avroType) choices() string {
	const shown = 10
	var names []string
	for _, m := range t.members[:min(len(t.members), shown)] {
		names = append(names, m.name)
	}
	if len(t.members) > shown {
		names = append(names, "…")
	}
	return "one of " + strings.Join(names, ", ")
}

func (e *avroEncoder) integer(t *avroType, value any) error {
	if text, ok := value.(string); ok && t.time != nil {
		units, err := t.time.parse(text)
		e.out = binary.AppendVarint(e.out, units)
		return err
	}
	number, _ := value.(json.Number)
	n, err := number.Int64()
	if err != nil {
		if exact, ok := exactNumber(number); ok && exact.IsInt() && exact.Num().IsInt64() { // such as 1e3 or 7.0
			n, err = exact.Num().Int64(), nil
		}
	}
	if err != nil || t.kind == avroInt && n != int64(int32(n)) {
		return mismatch(value, t.name)
	}
	e.out = binary.AppendVarint(e.out, n)
	return nil
}

// specialFloats has the numbers that JSON lacks. NaN has the bits that Java and Python write.
var specialFloats = map[string]float64{"NaN": math.Float64frombits(0x7ff8 << 48), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

func (e *avroEncoder) float(t *avroType, value any) (err error) {
	bits := 64
	if t.kind == avroFloat {
		bits = 32
	}
	text, _ := value.(string)
	f, special := specialFloats[text]
	if !special {
		number, _ := value.(json.Number)
		if f, err = strconv.ParseFloat(string(number), bits); err != nil {
			return mismatch(value, t.name)
		}
	}
	if t.kind == avroFloat {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

func (e *avroEncoder) blob(t *avroType, value any) error {
	data, err := e.bytesOf(t, value)
	switch {
	case err != nil:
		return err
	case t.kind == avroBytes:
		e.putCount(len(data))
	case len(data) != t.size:
		return fmt.Errorf("expected %d bytes, but found %d", t.size, len(data))
	}
	e.out = append(e.out, data...)
	return nil
}

func (e *avroEncoder) bytesOf(t *avroType, value any) (data []byte, err error) {
	text, isText := value.(string)
	switch {
	case isText && e.inDefault:
		for _, r := range text {
			if r > math.MaxUint8 {
				return nil, mismatch(value, "bytes")
			}
			data = append(data, byte(r))
		}
		return data, nil
	case t.decimal != nil:
		return t.decimal.parse(value, t.size)
	case isText && t.uuid:
		return parseUUID(text)
	}
	if data, err = base64.StdEncoding.DecodeString(text); err != nil || !isText {
		return nil, mismatch(value, "bytes in base64")
	}
	return data, nil
}

func (e *avroEncoder) array(t *avroType, items []any, depth int) error {
	if len(items) > 0 {
		e.putCount(len(items))
	}
	for i, item := range items {
		if err := e.value(t.item, item, depth+1); err != nil {
			return &fieldError{strconv.Itoa(i), err}
		}
	}
	e.putCount(0)
	return nil
}

func (e *avroEncoder) entries(t *avroType, entries object, depth int) error {
	if len(entries) > 0 {
		e.putCount(len(entries))
	}
	for _, entry := range entries {
		e.putCount(len(entry.name))
		e.put(entry.name)
		if err := e.value(t.item, entry.value, depth+1); err != nil {
			return &fieldError{entry.name, err}
		}
	}
	e.putCount(0)
	return nil
}

func (e *avroEncoder) record(t *avroType, members object, depth int) (err error) {
	given := make([]*member, len(t.members))
	for i, m := range members {
		index, known := t.index[m.name]
		if !known {
			return &fieldError{m.name, fmt.Errorf("%s has no such field", t.name)}
		} else if given[index] != nil {
			return &fieldError{m.name, errors.New("given twice")}
		}
		given[index] = &members[i]
	}
	for i, field := range t.members {
		switch outer := e.inDefault; {
		case given[i] != nil:
			err = e.value(field.of, given[i].value, depth+1)
		case field.hasDefault:
			e.inDefault = true
			if err = e.value(field.of, field.fallback, depth+1); err != nil && !outer {
				err = errors.New("missing, and its default is not usable: " + err.Error())
			}
			e.inDefault = outer
		default:
			err = errors.New("missing, and the schema has no default")
		}
		if err != nil {
			return &fieldError{field.name, err}
		}
	}
	return nil
}

// union accepts {"branch": value}, and a bare value for the first branch of the lowest rank that fits. If both readings
// are possible, it takes the one that the decoder writes.
func (e *avroEncoder) union(t *avroType, value any, depth int) error {
	start := len(e.out)
	branch := func(index int, value any) error {
		e.out = e.out[:start]
		e.putCount(index)
		return e.value(t.members[index].of, value, depth)
	}
	tag, hasTag := 0, false
	wrapper, _ := value.(object)
	if len(wrapper) == 1 && !e.inDefault {
		tag, hasTag = t.index[wrapper[0].name]
	}
	var failure error
	for rank := range lastRank + 1 {
		for i, m := range t.members {
			if hasTag && t.tagged || (m.of.kind == avroNull) != (value == nil) || e.rank(m.of) != rank {
				continue
			}
			if failure = branch(i, value); failure == nil || e.steps < 0 {
				return failure
			}
		}
	}
	if hasTag {
		return branch(tag, wrapper[0].value)
	}
	if t.tagged || failure == nil {
		return mismatch(value, t.choices())
	}
	return failure
}

const lastRank = 2

// rank is higher for a branch that can change a bare value, by rounding a number or by taking a word for base64. A default
// belongs to the first branch that fits.
func (e *avroEncoder) rank(t *avroType) int {
	switch {
	case e.inDefault:
		return 0
	case t.kind == avroDouble:
		return 1
	case t.kind == avroFloat, (t.kind == avroBytes || t.kind == avroFixed) && t.decimal == nil && !t.uuid:
		return lastRank
	}
	return 0
}
