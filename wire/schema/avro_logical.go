package schema

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/twmb/avro"
)

const (
	maxDecimalDigits = 1000 // a decimal with a higher precision is shown as bytes
	secondsPerDay    = 24 * 60 * 60

	// The years 1 to 9999, which ISO 8601 can write, in seconds since 1970.
	firstSecond = -62135596800
	lastSecond  = 253402300799
)

func (t *avroType) setLogicalType(node *avro.SchemaNode) {
	switch {
	case !node.OkLogicalType():
	case node.LogicalType == "decimal":
		t.decimal = &avroDecimal{node.Precision, node.Scale}
	case node.LogicalType == "uuid":
		t.uuid = t.kind == avroFixed
	default:
		t.time = avroTimes[node.LogicalType]
	}
}

// avroTime is a logical type for dates or times. Its text has a fixed width, so that texts sort like their times.
type avroTime struct {
	written, read string // layouts
	perSecond     int64  // units in a second; 0 if the unit is a day
}

const localLayout = "2006-01-02T15:04:05"

var avroTimes = map[string]*avroTime{
	"date":                   {time.DateOnly, time.DateOnly, 0},
	"time-millis":            {time.TimeOnly + ".000", time.TimeOnly, 1e3},
	"time-micros":            {time.TimeOnly + ".000000", time.TimeOnly, 1e6},
	"timestamp-millis":       {localLayout + ".000Z", time.RFC3339, 1e3},
	"timestamp-micros":       {localLayout + ".000000Z", time.RFC3339, 1e6},
	"timestamp-nanos":        {localLayout + ".000000000Z", time.RFC3339, 1e9},
	"local-timestamp-millis": {localLayout + ".000", localLayout, 1e3},
	"local-timestamp-micros": {localLayout + ".000000", localLayout, 1e6},
	"local-timestamp-nanos":  {localLayout + ".000000000", localLayout, 1e9},
}

// at returns the time for a number of units, and whether the layout can write it.
func (a *avroTime) at(units int64) (time.Time, bool) {
	at := time.Unix(units*secondsPerDay, 0).UTC()
	if a.perSecond > 0 {
		at = time.Unix(units/a.perSecond, units%a.perSecond*(1e9/a.perSecond)).UTC()
	}
	if a.read == time.TimeOnly {
		return at, units >= 0 && at.Unix() < secondsPerDay
	}
	return at, at.Unix() >= firstSecond && at.Unix() <= lastSecond
}

// parse returns the units for a text. It refuses a time that the units cannot hold exactly.
func (a *avroTime) parse(text string) (int64, error) {
	at, err := time.Parse(a.read, text)
	if a.read == time.TimeOnly {
		at = at.AddDate(1970, 0, 0)
	}
	units := at.Unix() / secondsPerDay
	if a.perSecond > 0 {
		units = at.Unix()*a.perSecond + int64(at.Nanosecond())/(1e9/a.perSecond)
	}
	if back, _ := a.at(units); err != nil || !back.Equal(at) {
		return 0, mismatch(text, "a time such as "+a.written)
	}
	return units, nil
}

// avroDecimal is a number whose bytes are its unscaled value, big-endian and in two's complement.
type avroDecimal struct{ precision, scale int }

// validDecimal reports whether the precision and the scale in a node of a schema fit each other and the size of the type.
func validDecimal(node map[string]any) bool {
	integer := func(name string) int64 { // 0 if missing, and -1 for anything but an integer
		value, given := node[name]
		number, _ := value.(json.Number)
		n, err := number.Int64()
		if given && err != nil {
			return -1
		}
		return n
	}
	precision, scale := integer("precision"), integer("scale")
	fits := node["type"] == "bytes" || float64(precision) <= math.Log10(2)*(8*float64(integer("size"))-1)
	return fits && precision > 0 && precision <= maxDecimalDigits && scale >= 0 && scale <= precision
}

// ignoredDecimal returns the note for a node that validDecimal refuses.
func ignoredDecimal(node map[string]any) string {
	cause := fmt.Sprintf("it needs the type bytes or fixed, a precision of 1 to %d that fits the type, and a scale up to that", maxDecimalDigits)
	for _, name := range []string{"scale", "precision"} {
		if text, ok := node[name].(string); ok {
			cause = fmt.Sprintf("its %s is the text %.20q; precision and scale must be numbers without quotes", name, text)
		}
	}
	return "a decimal in the schema is ignored, so its bytes are base64 in JSON: " + cause
}

func (a *avroDecimal) String() string {
	return fmt.Sprintf("a decimal with at most %d digits before the point and %d after it", a.precision-a.scale, a.scale)
}

func (a *avroDecimal) format(o *output, data []byte) error {
	if len(data) == 0 || len(data) > maxDecimalDigits {
		return fmt.Errorf("expected %v, but found %d bytes", a, len(data))
	}
	unscaled := new(big.Int).SetBytes(data)
	if data[0] >= 0x80 {
		o.put("-")
		unscaled.Sub(modulus(len(data)), unscaled)
	}
	digits := unscaled.String()
	if len(digits) > a.precision {
		return fmt.Errorf("expected %v, but found %d digits", a, len(digits))
	}
	digits = strings.Repeat("0", max(a.scale+1-len(digits), 0)) + digits
	o.put(digits[:len(digits)-a.scale])
	if a.scale > 0 {
		o.put(".")
		o.put(digits[len(digits)-a.scale:])
	}
	return nil
}

// parse returns at least size bytes for a number, which may be in a string. It never rounds.
func (a *avroDecimal) parse(value any, size int) ([]byte, error) {
	number, ok := exactNumber(value)
	if ok {
		number.Mul(number, new(big.Rat).SetInt(powerOfTen(a.scale)))
	}
	if !ok || !number.IsInt() || number.Num().CmpAbs(powerOfTen(a.precision)) >= 0 {
		return nil, mismatch(value, a.String())
	}
	if size > maxDecimalDigits {
		return nil, errTooLarge
	}
	unscaled := number.Num()
	if unscaled.Sign() >= 0 {
		return unscaled.FillBytes(make([]byte, max(size, unscaled.BitLen()/8+1))), nil
	}
	size = max(size, new(big.Int).Not(unscaled).BitLen()/8+1)
	return unscaled.Add(unscaled, modulus(size)).FillBytes(make([]byte, size)), nil
}

func exactNumber(value any) (*big.Rat, bool) {
	text, _ := value.(string)
	if number, ok := value.(json.Number); ok {
		text = string(number)
	}
	if !boundedNumber(text) {
		return nil, false
	}
	return new(big.Rat).SetString(text)
}

func modulus(bytes int) *big.Int { return new(big.Int).Lsh(big.NewInt(1), uint(8*bytes)) }

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
