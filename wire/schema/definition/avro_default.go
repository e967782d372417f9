package definition

import (
	"fmt"
	"slices"
	"strconv"
)

// quotedNumber returns the number in a default such as "1.5", or nil. Java allows this in a float or a double field.
func quotedNumber(value *tree, t *avroType) *tree {
	if t.kind == "float" || t.kind == "double" {
		if number, err := strconv.ParseFloat(value.str(), 64); err == nil {
			return javaDouble(number)
		}
	}
	return nil
}

// invalidAvroDefaults describes the defaults that do not fit the types of their fields.
func invalidAvroDefaults(records []*avroType) (flaws []Flaw, _ error) {
	var work findings
	for _, record := range records {
		for _, field := range record.fields {
			switch {
			case field.defaultValue == nil || field.typ.admits(field.defaultValue, &work):
			case quotedNumber(field.defaultValue, field.typ) != nil: // NaN or an infinity
			case work.exhausted():
				return nil, fmt.Errorf("%w: its defaults need more than %d steps to validate", ErrTooLarge, maxSteps)
			default:
				reason := fmt.Sprintf("%.200s: field %.200s: the default %.200s does not fit the type %.200s",
					record, field.name, field.defaultValue.sorted(), field.typ)
				flaws = append(flaws, Flaw{Reason: reason, Usual: true})
			}
		}
	}
	return flaws, nil
}

// admits reports whether a value is a valid default. As in Java, any branch of a union will do, and so will any string
// for an enum or a fixed.
func (t *avroType) admits(value *tree, work *findings) (ok bool) {
	if !work.step() {
		return false
	}
	switch t.kind {
	case "null":
		return value.is(treeNull)
	case "boolean":
		return value.is(treeBool)
	case "int":
		_, ok = avroInteger(value, 32)
		return ok
	case "long":
		_, ok = avroInteger(value, 64)
		return ok
	case "float", "double":
		return value.is(treeNumber)
	case "union":
		return slices.ContainsFunc(t.branches, func(branch *avroType) bool { return branch.admits(value, work) })
	case "array":
		return value.is(treeArray) && trueForAll(value.items, func(item *tree) bool { return t.element.admits(item, work) })
	case "map":
		return value.is(treeObject) && trueForAll(value.keys, func(key string) bool {
			return work.stepOver(key) && t.element.admits(value.get(key), work)
		})
	case "record":
		return value.is(treeObject) && trueForAll(t.fields, func(field *avroField) bool {
			if member := value.get(field.name); member != nil {
				return field.typ.admits(member, work)
			}
			return work.step() && field.defaultValue != nil
		})
	default:
		return value.is(treeString)
	}
}

func trueForAll[T any](items []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(items, func(item T) bool { return !holds(item) })
}
