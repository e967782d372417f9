package recording

import (
	"go/format"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

type account struct {
	owner    wire.BrokerID
	balance  int64
	changed  time.Time
	payments []payment
	secret   []byte
	next     *account
}

type payment struct{ amount int64 }

const (
	opened = iota
	paid
	closed
	renamed
	listed
)

var accountRules = Rules{Package: "cluster/recording", Variable: "a", Calls: Calls{
	opened: "a := open(%v, %s)", paid: "a.Pay(%d, %t, %s)", closed: "a.Close()", renamed: "a.Rename(%v, %d)", listed: "a.List(%v, %v)",
}}

var begun = time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)

func TestStatementsRepeatCalls(t *testing.T) {
	var r Recording
	r.Begin(NewBudget(time.Now), &accountRules, nil, begun)
	r.Add(opened, begun, &payment{5})
	r.Add(paid, begun.Add(time.Second), nil, -3, Bool(true))
	r.Add(closed, time.Time{}, nil)
	r.Add(renamed, time.Time{}, wire.TopicPartition{Partition: 4}, 9)
	want := []string{
		"a := open(&payment{amount: 5}, at(0))", "a.Pay(-3, true, at(1000000000))", "a.Close()", "a.Rename(wire.TopicPartition{Partition: 4}, 9)",
	}
	if _, got := r.Statements(); !slices.Equal(got, want) {
		t.Errorf("statements = %q, want %q", got, want)
	}
}

func TestRecordingKeepsStateAndLastCallsInBoundedMemory(t *testing.T) {
	var r Recording
	r.Begin(NewBudget(time.Now), &accountRules, nil, begun)
	r.Add(opened, begun, &payment{0})
	state := new(account)
	r.Created(state)
	for i := range int64(100_000) {
		at := begun.Add(time.Duration(i) * time.Millisecond)
		r.Add(paid, at, nil, 1, 0)
		state.balance, state.changed = state.balance+1, at
	}
	if size := cap(r.older.Load().calls) + cap(r.newer.Load().calls); size > 4*partBytes {
		t.Errorf("a recording of 100,000 calls has %d bytes, want at most %d", size, 4*partBytes)
	}
	_, statements := r.Statements()
	if first := statements[0]; !strings.HasPrefix(first, "a := &account{balance: ") {
		t.Fatalf("first statement = %q, want the state before the first call that is still recorded", first)
	}
	if calls := len(statements) - 1; calls < partBytes/10 {
		t.Errorf("recording has %d calls, want at least %d", calls, partBytes/10)
	}
}

func TestLiteralPrintsPrivateFieldsAndOnlyTheLengthOfBytes(t *testing.T) {
	p := printer{rules: &accountRules, base: begun.UnixNano()}
	got := p.literal(&account{
		owner: 3, changed: begun.Add(7), payments: []payment{{1}, {}}, secret: []byte("password"), next: &account{balance: 2},
	})
	want := `&account{owner: 3, changed: at(7), payments: []payment{payment{amount: 1}, payment{}}, secret: make([]uint8, 8), next: &account{balance: 2}}`
	if got != want {
		t.Errorf("literal = %s, want %s", got, want)
	}
}

func TestFailureBecomesGoTest(t *testing.T) {
	written := Failure{
		Version: "v1", Broker: 2, Actor: "replica/t/1", At: begun, Reason: "first line\nsecond line", Rules: accountRules.Package,
		Calls: []string{"a := open(wire.Offset(1), at(0))", "a.Close()"},
	}
	read, err := Decode(written.Encode())
	if err != nil {
		t.Fatal(err)
	}
	source, err := read.Test()
	if err != nil {
		t.Fatal(err)
	}
	formatted, err := format.Source(source)
	if err != nil {
		t.Fatalf("the test is not valid Go: %v\n%s", err, source)
	}
	if string(formatted) != string(source) {
		t.Errorf("gofmt changes the test to:\n%s", formatted)
	}
	for _, part := range []string{"package recording", "first line\n//\tsecond line", "\ta.Close()\n}"} {
		if !strings.Contains(string(source), part) {
			t.Errorf("the test lacks %q:\n%s", part, source)
		}
	}
}

func TestDecodeRejectsOtherFiles(t *testing.T) {
	for _, content := range []string{"", "{}", `{"format": 2}`, "[1]", "\x00"} {
		if _, err := Decode([]byte(content)); err == nil {
			t.Errorf("Decode(%q) returned no error, want one", content)
		}
	}
}

// The state of the rules may contain metadata, and functions that generate ids. The Go test that repeats the calls must get the same
// metadata and ids.
func TestReplayHasMetadataAndIDsThatRulesKeep(t *testing.T) {
	image := &View{Topics: []wire.Topic{{Name: "a", ID: wire.TopicID{1}}, {Name: "b", ID: wire.TopicID{2}}, {Name: "c", Limits: new(wire.RecordLimits)}}}
	var r Recording
	generate := r.Generate(func(name string) wire.MemberID { return wire.MemberID(name + "-1") })
	kept := &keeper{generate: generate, view: image}
	r.Begin(NewBudget(time.Now), &accountRules, kept, begun)
	view := r.AddWithView(image, listed, begun, &payment{1})
	kept.view = view
	view.Topic("c")
	view.TopicByID(wire.TopicID{2})
	view.Topic("missing")
	generate("x")
	if again := r.AddWithView(image, listed, begun, &payment{2}); again != view {
		t.Error("two calls with the same image got different views")
	}
	want := []string{
		`ids := IDs{"x-1"}`, "x1 := new(View)", "x2 := new(View)", "*x1 = View{}",
		`*x2 = View{Topics: []wire.Topic{` + listOf(wire.Topic{Name: "b", ID: wire.TopicID{2}}) + `, wire.Topic{Name: "c"}}}`,
		"a := &keeper{generate: ids.Next, view: x1}", "a.List(&payment{amount: 1}, x2)", "a.List(&payment{amount: 2}, x2)",
	}
	if _, got := r.Statements(); !slices.Equal(got, want) {
		t.Errorf("statements = %q, want %q", got, want)
	}
}

// keeper is a state that keeps the metadata and a function that generates ids.
type keeper struct {
	generate Generator
	view     wire.View
}

func listOf(value any) string { return (&printer{rules: &accountRules}).literal(value) }

func TestCopyIsIndependentOfOriginal(t *testing.T) {
	original := &tree{
		leaves: []*leaf{{numbers: []int{1}}}, byName: map[string]*leaf{}, sizes: map[int][]int{7: {8}}, matcher: regexp.MustCompile("a+"), grid: [2][]int{{3}, {4}},
	}
	original.byName["a"], original.leaves[0].of = original.leaves[0], original
	copied, steps := deepCopy(original)
	c := copied.(*tree)
	if !reflect.DeepEqual(c, original) || steps > 50 {
		t.Errorf("copy = %+v in %d steps, want a value equal to %+v in at most 50 steps", c, steps, original)
	}
	if c.byName["a"] != c.leaves[0] || c.leaves[0].of != c {
		t.Error("pointers in the copy lead to different values, want the same value as in the original")
	}
	original.leaves[0].numbers[0], original.sizes[7][0], original.grid[1][0] = 5, 5, 5
	if c.leaves[0].numbers[0] != 1 || c.sizes[7][0] != 8 || c.grid[1][0] != 4 {
		t.Errorf("a change of the original changes the copy to %+v", c)
	}
}

type tree struct {
	leaves  []*leaf
	byName  map[string]*leaf
	sizes   map[int][]int
	matcher *regexp.Regexp
	grid    [2][]int
}

type leaf struct {
	of      *tree
	numbers []int
}

// A state may be too large for a copy, and become smaller later.
func TestRecordingPausesWhileStateIsTooLarge(t *testing.T) {
	state := &account{payments: make([]payment, 64*maxCopied)}
	var r Recording
	r.Begin(NewBudget(time.Now), &accountRules, state, begun)
	r.Add(paid, begun, nil, 1, 0)
	if _, got := r.Statements(); got != nil {
		t.Errorf("statements of a state that is too large = %q, want none", got)
	}
	state.payments = nil
	for range pausedCalls {
		r.Add(paid, begun, nil, 1, 0)
	}
	if _, got := r.Statements(); len(got) < 2 || got[0] != "a := &account{}" {
		t.Errorf("statements after the state became smaller = %q, want the state and its calls", got)
	}
}

// How long does it take to record a call? The time includes the copies of the state.
func BenchmarkAdd(b *testing.B) {
	for name, members := range map[string]int{"small": 1, "large": 1000} {
		b.Run(name, func(b *testing.B) {
			state := &tree{byName: make(map[string]*leaf)}
			for i := range members {
				state.leaves = append(state.leaves, &leaf{of: state, numbers: []int{1, 2}})
				state.byName[strconv.Itoa(i)] = state.leaves[i]
			}
			var r Recording
			r.Begin(NewBudget(time.Now), &accountRules, state, begun)
			at, request, image := begun, new(payment), new(View)
			b.ReportAllocs()
			for b.Loop() {
				at = at.Add(1000)
				r.AddWithView(image, listed, at, request)
			}
		})
	}
}
