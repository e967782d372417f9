package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

// parse parses a line: a JSON object whose values are texts, numbers and booleans. It refuses unknown fields, because the checks might
// give a wrong verdict without these fields. It is several times faster than encoding/json, and allocates nothing for the frequent events.
func parse(line []byte, e *event) error {
	rest := bytes.TrimSpace(line)
	if len(rest) < 2 || rest[0] != '{' || rest[len(rest)-1] != '}' {
		return errLine
	}
	rest = rest[1 : len(rest)-1]
	for len(rest) > 0 {
		var name, value []byte
		var ok bool
		if name, rest, ok = token(rest); !ok || len(name) < 2 || name[0] != '"' || len(rest) == 0 || rest[0] != ':' {
			return errLine
		}
		if value, rest, ok = token(rest[1:]); !ok {
			return errLine
		}
		if err := e.set(name[1:len(name)-1], value); err != nil {
			return err
		}
		if len(rest) == 0 {
			return nil
		}
		if rest[0] != ',' || len(rest) == 1 {
			return errLine
		}
		rest = rest[1:]
	}
	return errLine
}

var errLine = errors.New("the line is not a JSON object with texts, numbers and booleans")

// token returns the text, number or boolean at the start of b, and the bytes after it.
func token(b []byte) (value, rest []byte, ok bool) {
	b = bytes.TrimLeft(b, " ")
	end := 0
	if len(b) > 0 && b[0] == '"' {
		for end = 1; end < len(b) && b[end] != '"'; end++ {
			if b[end] == '\\' {
				end++
			}
		}
		end++
	} else {
		for end < len(b) && b[end] != ',' && b[end] != ':' && b[end] != ' ' {
			end++
		}
	}
	if end == 0 || end > len(b) {
		return nil, nil, false
	}
	return b[:end], bytes.TrimLeft(b[end:], " "), true
}

// set sets the field with the given name.
func (e *event) set(name, value []byte) (err error) {
	switch string(name) {
	case "t":
		e.At, err = parseSeconds(value)
	case "event":
		e.Event, err = eventName(value)
	case "record":
		e.Record, err = parseOneRecord(value)
	case "records":
		e.Records, err = parseRecords(e.Records, value)
	case "ended":
		e.Ended, err = parseSeconds(value)
	case "healed":
		e.Healed, err = parseSeconds(value)
	case "took":
		e.Took, err = parseSeconds(value)
	case "committed":
		e.Committed, err = parseInt(value, 64)
	case "aborted":
		e.Aborted, err = parseInt(value, 64)
	case "abandoned":
		e.Abandoned, err = parseInt(value, 64)
	case "offset":
		e.Offset, err = parseInt(value, 64)
	case "from":
		e.From, err = parseInt(value, 64)
	case "count":
		e.Count, err = parseInt(value, 64)
	case "partition":
		err = setInt32(&e.Partition, value)
	case "broker":
		err = setInt32(&e.Broker, value)
	case "id":
		err = setUint32(&e.ID, value)
	case "reader":
		err = setUint32(&e.Reader, value)
	case "final":
		e.Final, err = strconv.ParseBool(string(value))
	case "seen":
		e.Seen, err = strconv.ParseBool(string(value))
	case "effective":
		e.Effective, err = strconv.ParseBool(string(value))
	default:
		return e.setText(name, value)
	}
	if err != nil {
		return fmt.Errorf("field %s: %w", name, err)
	}
	return nil
}

func (e *event) setText(name, value []byte) error {
	field := map[string]*string{
		"client": &e.Client, "topic": &e.Topic, "content": (*string)(&e.Content), "key": &e.Key, "group": &e.Group, "outcome": &e.Outcome,
		"error": &e.Error, "batches": &e.Batches, "text": &e.Text, "workload": &e.Workload, "fault": &e.Fault,
		"aim": &e.Aim, "effect": &e.Effect,
	}[string(name)]
	if field == nil {
		return fmt.Errorf("unknown field %.40q", name)
	}
	if err := json.Unmarshal(value, field); err != nil {
		return fmt.Errorf("field %s: %w", name, err)
	}
	return nil
}

// eventNames has the names of the events that a run writes for each record. For these names, eventName allocates nothing.
var eventNames = map[string]string{`"send"`: "send", `"ack"`: "ack", `"read"`: "read"}

func eventName(value []byte) (name string, err error) {
	if name = eventNames[string(value)]; name == "" {
		err = json.Unmarshal(value, &name)
	}
	return name, err
}

func parseInt(value []byte, bits int) (int64, error) {
	return strconv.ParseInt(string(value), 10, bits)
}

func setInt32(to *int32, value []byte) error {
	n, err := parseInt(value, 32)
	*to = int32(n)
	return err
}

func setUint32(to *uint32, value []byte) error {
	n, rest, ok := parseNumber(value)
	if !ok || len(rest) > 0 {
		return fmt.Errorf("%.40q is not a number from 0 to %d", value, uint32(math.MaxUint32))
	}
	*to = n
	return nil
}

// parseSeconds parses a number of seconds. Digits after the sixth decimal are ignored.
func parseSeconds(value []byte) (seconds, error) {
	whole, rest, ok := parseNumber(value)
	all := seconds(whole) * seconds(time.Second)
	if ok && len(rest) > 1 && rest[0] == '.' {
		rest = rest[1:]
		for unit := seconds(100 * time.Millisecond); len(rest) > 0 && rest[0] >= '0' && rest[0] <= '9'; unit /= 10 {
			if unit >= seconds(time.Microsecond) {
				all += seconds(rest[0]-'0') * unit
			}
			rest = rest[1:]
		}
	}
	if !ok || len(rest) > 0 {
		return 0, fmt.Errorf("%.40q is not a positive number of seconds, such as 12.345678", value)
	}
	return all, nil
}

// parseRecord parses the record at the start of a text, and returns the text after it.
func parseRecord(b []byte) (r record, rest []byte, ok bool) {
	if len(b) > 0 && (b[0] == '-' || b[0] == '+') {
		r.side = debit
		if b[0] == '+' {
			r.side = credit
		}
		b = b[1:]
	}
	if r.writer, b, ok = parseNumber(b); !ok || r.writer >= foreign.writer || len(b) == 0 || b[0] != ':' {
		return r, b, false
	}
	r.number, b, ok = parseNumber(b[1:])
	return r, b, ok
}

func parseNumber(b []byte) (n uint32, rest []byte, ok bool) {
	all, digits := uint64(0), 0
	for digits < len(b) && b[digits] >= '0' && b[digits] <= '9' {
		if all = all*10 + uint64(b[digits]-'0'); all > math.MaxUint32 {
			return 0, b, false
		}
		digits++
	}
	return uint32(all), b[digits:], digits > 0
}

func parseOneRecord(value []byte) (record, error) {
	if len(value) > 2 && value[0] == '"' {
		if one, rest, ok := parseRecord(value[1 : len(value)-1]); ok && len(rest) == 0 {
			return one, nil
		}
	}
	return record{}, fmt.Errorf("%.40q is not of the form \"3:17\", which is record 17 of writer 3", value)
}

// parseRecords parses a list of records that are next to each other in the log, and returns them in the memory of the slice "to". The records
// are separated by spaces. "?" stands for bytes that no writer sent.
func parseRecords(to []record, value []byte) ([]record, error) {
	to = to[:0]
	if len(value) < 2 || value[0] != '"' {
		return to, errRecords
	}
	for rest := value[1 : len(value)-1]; len(rest) > 0; {
		one := foreign
		if rest[0] == '?' {
			rest = rest[1:]
		} else {
			var ok bool
			if one, rest, ok = parseRecord(rest); !ok {
				return to, errRecords
			}
		}
		to = append(to, one)
		if len(rest) > 0 {
			if rest[0] != ' ' || len(rest) == 1 {
				return to, errRecords
			}
			rest = rest[1:]
		}
	}
	return to, nil
}

var errRecords = errors.New(`the records are not of the form "3:17 3:18 ?"`)
