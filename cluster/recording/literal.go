package recording

import (
	"fmt"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// printer prints values as Go source for a test. The test is in the same package as the recorded rules (see Rules), so the
// source may also name types and fields that are not exported.
type printer struct {
	rules *Rules
	base  int64 // time 0 of the test, in nanoseconds since 1970

	visits map[pointer]int    // how often each pointer to a value of the package occurs
	names  map[pointer]string // names of the variables for pointers that occur several times
	shared []reflect.Value    // these pointers, in the order of their names
	// needsIDs is true if the printed source uses the variable named "ids", which has the recorded member ids.
	needsIDs bool
}

var (
	timeType      = reflect.TypeFor[time.Time]()
	errorType     = reflect.TypeFor[error]()
	viewType      = reflect.TypeFor[*View]()
	generatorType = reflect.TypeFor[Generator]()
	regexpType    = reflect.TypeFor[*regexp.Regexp]()
)

// Literal returns an expression for a value in a test of the given package.
func Literal(rules string, value any) string {
	p := printer{rules: &Rules{Package: rules}, base: zeroTime.UnixNano()}
	return p.literal(value)
}

// zeroTime is the time that at(0) returns in a test. Expressions contain times as calls of the test's function at.
var zeroTime = time.Unix(1_000_000_000, 0)

// newPrinter returns a printer for the parts of a recording: for the state before the first part, and the arguments of all
// calls.
func newPrinter(rules *Rules, parts []*part) *printer {
	p := &printer{rules: rules, base: parts[0].begun, visits: make(map[pointer]int), names: make(map[pointer]string)}
	if state := parts[0].state; state != nil {
		p.visit(reflect.ValueOf(state))
	}
	for _, part := range parts {
		for _, value := range part.values {
			p.visit(addressableCopy(reflect.ValueOf(value)))
		}
	}
	return p
}

// declarations returns statements that define the variables for pointers that occur several times.
func (p *printer) declarations() (statements []string) {
	for i, v := range p.shared {
		statements = append(statements, fmt.Sprintf("x%d := new(%s)", i+1, p.typeName(v.Type().Elem())))
	}
	for i, v := range p.shared {
		var b strings.Builder
		p.print(&b, v.Elem())
		statements = append(statements, fmt.Sprintf("*x%d = %s", i+1, &b))
	}
	return statements
}

// visit gives a variable to each pointer that occurs several times. Each View also gets a variable, because its printed source can be long.
func (p *printer) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || v.Type() != viewType && !p.inPackage(v.Type().Elem()) {
			return
		}
		key := pointerOf(v)
		p.visits[key]++
		if _, named := p.names[key]; !named && (p.visits[key] == 2 || v.Type() == viewType) {
			p.shared = append(p.shared, v)
			p.names[key] = "x" + strconv.Itoa(len(p.shared))
		}
		if p.visits[key] == 1 {
			p.visit(v.Elem())
		}
	case reflect.Interface:
		if view, ok := v.Interface().(*View); ok {
			p.visit(reflect.ValueOf(view))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			p.visit(accessible(v.Field(i)))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			p.visit(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			p.visit(addressableCopy(key))
			p.visit(addressableCopy(value))
		}
	default:
	}
}

// literal returns an expression for a value. Fields with zero values are left out. The function that generates ids becomes one that
// returns the recorded ids. Other functions and channels become nil.
func (p *printer) literal(value any) string {
	var b strings.Builder
	p.print(&b, reflect.ValueOf(&value).Elem())
	return b.String()
}

func (p *printer) print(b *strings.Builder, v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Float32, reflect.Float64:
		printNumber(b, v)
	case reflect.String:
		b.WriteString(strconv.Quote(v.String()))
	case reflect.Struct:
		if v.Type() == timeType {
			b.WriteString(p.timeOf(v.Interface().(time.Time)))
			return
		}
		p.printStruct(b, v)
	case reflect.Pointer:
		if v.IsNil() {
			b.WriteString("nil")
		} else if name, shared := p.names[pointerOf(v)]; shared {
			b.WriteString(name)
		} else if v.Type() == regexpType {
			b.WriteString("regexp.MustCompile(" + strconv.Quote(v.Interface().(*regexp.Regexp).String()) + ")")
		} else {
			p.printNew(b, v.Elem())
		}
	case reflect.Interface:
		p.printInterface(b, v)
	case reflect.Slice, reflect.Array:
		p.printList(b, v)
	case reflect.Map:
		p.printMap(b, v)
	case reflect.Func:
		if v.Type() == generatorType && !v.IsNil() {
			p.needsIDs = true
			b.WriteString("ids.Next")
			return
		}
		b.WriteString("nil")
	default:
		b.WriteString("nil")
	}
}

// printNew prints a pointer to a new value.
func (p *printer) printNew(b *strings.Builder, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct, reflect.Array, reflect.Slice, reflect.Map:
		b.WriteByte('&')
		p.print(b, v)
	default:
		b.WriteString("new(" + p.typeName(v.Type()) + "(")
		p.print(b, v)
		b.WriteString("))")
	}
}

func printNumber(b *strings.Builder, v reflect.Value) {
	switch {
	case v.Kind() == reflect.Bool:
		b.WriteString(strconv.FormatBool(v.Bool()))
	case v.CanInt():
		b.WriteString(strconv.FormatInt(v.Int(), 10))
	case v.CanUint():
		b.WriteString(strconv.FormatUint(v.Uint(), 10))
	default:
		b.WriteString(strconv.FormatFloat(v.Float(), 'g', -1, 64))
	}
}

func (p *printer) printStruct(b *strings.Builder, v reflect.Value) {
	b.WriteString(p.typeName(v.Type()))
	b.WriteByte('{')
	separator := ""
	for i := range v.NumField() {
		field := accessible(v.Field(i))
		if field.IsZero() {
			continue
		}
		b.WriteString(separator + v.Type().Field(i).Name + ": ")
		p.print(b, field)
		separator = ", "
	}
	b.WriteByte('}')
}

// printInterface prints the value in an interface, with its type if the printed value alone does not show the type. An
// error becomes its error code.
func (p *printer) printInterface(b *strings.Builder, v reflect.Value) {
	switch inside := v.Elem(); {
	case v.IsNil():
		b.WriteString("nil")
	case v.Type() == errorType:
		fmt.Fprintf(b, "wire.ErrorCode(%d)", wire.Code(v.Interface().(error)))
	case inside.Kind() == reflect.Pointer && inside.IsNil():
		fmt.Fprintf(b, "(%s)(nil)", p.typeName(inside.Type()))
	case inside.CanInt(), inside.CanUint(), inside.CanFloat(), inside.Kind() == reflect.String, inside.Kind() == reflect.Bool:
		b.WriteString(p.typeName(inside.Type()) + "(")
		p.print(b, inside)
		b.WriteByte(')')
	default:
		p.print(b, addressableCopy(inside))
	}
}

func (p *printer) printList(b *strings.Builder, v reflect.Value) {
	switch {
	case v.Kind() == reflect.Slice && v.IsNil():
		b.WriteString("nil")
		return
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 && p.rules.ShowBytes:
		b.WriteString(p.typeName(v.Type()) + "(" + strconv.Quote(string(v.Bytes())) + ")")
		return
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		fmt.Fprintf(b, "make(%s, %d)", p.typeName(v.Type()), v.Len())
		return
	}
	b.WriteString(p.typeName(v.Type()))
	b.WriteByte('{')
	for i := range v.Len() {
		if i > 0 {
			b.WriteString(", ")
		}
		p.print(b, v.Index(i))
	}
	b.WriteByte('}')
}

func (p *printer) printMap(b *strings.Builder, v reflect.Value) {
	if v.IsNil() {
		b.WriteString("nil")
		return
	}
	entries := make([]string, 0, v.Len())
	for key, value := range v.Seq2() {
		var entry strings.Builder
		p.print(&entry, addressableCopy(key))
		entry.WriteString(": ")
		p.print(&entry, addressableCopy(value))
		entries = append(entries, entry.String())
	}
	slices.Sort(entries)
	b.WriteString(p.typeName(v.Type()) + "{" + strings.Join(entries, ", ") + "}")
}

// The expression directories matches the import path of a package except for its last element.
var directories = regexp.MustCompile(`[\w.-]+/`)

// typeName returns the name of a type as the package of the rules writes it.
func (p *printer) typeName(t reflect.Type) string {
	switch {
	case strings.Contains(t.Name(), "["): // the name of a generic type has the import paths of its type arguments
		name := directories.ReplaceAllString(t.Name(), "")
		return strings.ReplaceAll(name, path.Base(p.rules.Package)+".", "")
	case t.Name() != "" && (t.PkgPath() == "" || p.inPackage(t)):
		return t.Name()
	case t.Name() != "":
		return path.Base(t.PkgPath()) + "." + t.Name()
	case t.Kind() == reflect.Slice:
		return "[]" + p.typeName(t.Elem())
	case t.Kind() == reflect.Array:
		return "[" + strconv.Itoa(t.Len()) + "]" + p.typeName(t.Elem())
	case t.Kind() == reflect.Pointer:
		return "*" + p.typeName(t.Elem())
	case t.Kind() == reflect.Map:
		return "map[" + p.typeName(t.Key()) + "]" + p.typeName(t.Elem())
	case t.Kind() == reflect.Struct && t.NumField() == 0:
		return "struct{}"
	}
	return t.String()
}

func (p *printer) inPackage(t reflect.Type) bool {
	return strings.HasSuffix(t.PkgPath(), "/"+p.rules.Package)
}

// time returns an expression for a time in nanoseconds since 1970. The test defines the function at.
func (p *printer) time(at int64) string { return "at(" + strconv.FormatInt(at-p.base, 10) + ")" }

func (p *printer) timeOf(t time.Time) string {
	if t.IsZero() {
		return "time.Time{}"
	}
	return p.time(t.UnixNano())
}
