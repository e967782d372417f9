package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// balanceJSON is the output of cluster balance --json.
type balanceJSON struct {
	Even           bool              `json:"even"`
	Mode           string            `json:"mode"`          // off, repair or full
	NeedsUpgrade   bool              `json:"needs_upgrade"` // nothing moves before finish-upgrade
	Brokers        []brokerShareJSON `json:"brokers"`
	Running        []balanceMoveJSON `json:"running"`
	RunningLeftOut int               `json:"running_left_out"`
	Next           []balanceMoveJSON `json:"next"`
	NextLeftOut    int               `json:"next_left_out"`
	Blockers       []blockerJSON     `json:"blockers"`
	Pinned         []string          `json:"pinned"`
	PinnedLeftOut  int               `json:"pinned_left_out"`
}

type brokerShareJSON struct {
	ID            int32    `json:"id"`
	Rack          string   `json:"rack"`
	State         string   `json:"state"` // as in cluster describe
	Draining      bool     `json:"draining"`
	Gone          bool     `json:"gone"`
	Has           loadJSON `json:"has"`
	Share         loadJSON `json:"share"`
	CapacityBytes int64    `json:"capacity_bytes"` // 0 without a report
	FreeBytes     int64    `json:"free_bytes"`
}

type loadJSON struct {
	Bytes    int64 `json:"bytes"`
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"` // preferred leaders
}

type balanceMoveJSON struct {
	Topic          string          `json:"topic"`
	Partition      int32           `json:"partition"`
	Goal           string          `json:"goal"`   // repair, drain, room, racks, shares, leaders or client
	Reason         string          `json:"reason"` // for people
	From           []wire.BrokerID `json:"from"`
	To             []wire.BrokerID `json:"to"`
	ToDirectory    string          `json:"to_directory"` // only for a move between disks
	Bytes          int64           `json:"bytes"`        // -1 if unknown
	BytesLeft      int64           `json:"bytes_left"`   // -1 if unknown
	BytesPerSecond int64           `json:"bytes_per_second"`
	TimeLeftMS     int64           `json:"time_left_ms"` // -1 if unknown
}

type blockerJSON struct {
	Kind     string `json:"kind"`
	Alarming bool   `json:"alarming"` // an operator has to act
	Text     string `json:"text"`     // for people
	WaitMS   int64  `json:"wait_ms"`  // time until the blocker ends by itself; 0 if unknown
}

func newBalanceJSON(b *client.Balance) balanceJSON {
	shown := balanceJSON{
		Even: b.Even, Mode: b.Mode, NeedsUpgrade: b.NeedsUpgrade, Brokers: []brokerShareJSON{}, Blockers: []blockerJSON{},
		Running: newMovesJSON(b.Running), RunningLeftOut: b.RunningLeftOut, Next: newMovesJSON(b.Next), NextLeftOut: b.NextLeftOut,
		Pinned: append([]string{}, b.Pinned...), PinnedLeftOut: b.PinnedLeftOut,
	}
	for i := range b.Brokers {
		s := &b.Brokers[i]
		shown.Brokers = append(shown.Brokers, brokerShareJSON{
			ID: int32(s.Broker), Rack: s.Rack, State: string(s.Standing), Draining: s.Draining, Gone: s.Gone,
			Has: loadJSON(s.Has), Share: loadJSON(s.Share), CapacityBytes: s.Capacity, FreeBytes: s.Free,
		})
	}
	for _, one := range b.Blockers {
		shown.Blockers = append(shown.Blockers, blockerJSON{one.Kind, one.Alarming, one.Why, one.Wait.Milliseconds()})
	}
	return shown
}

func newMovesJSON(moves []client.BalanceMove) []balanceMoveJSON {
	shown := make([]balanceMoveJSON, len(moves))
	for i := range moves {
		m := &moves[i]
		shown[i] = balanceMoveJSON{
			Topic: m.Topic, Partition: m.Partition, Goal: string(m.Goal), Reason: m.Why,
			From: append([]wire.BrokerID{}, m.From...), To: append([]wire.BrokerID{}, m.To...), ToDirectory: m.ToDir,
			Bytes: m.Bytes, BytesLeft: m.Left, BytesPerSecond: m.Rate, TimeLeftMS: -1,
		}
		if left, known := m.TimeLeft(); known {
			shown[i].TimeLeftMS = left.Milliseconds()
		}
	}
	return shown
}

// maxPrinted limits each list of moves or topics in the text of cluster balance. --json has more.
const maxPrinted = 20

// printBalance writes the balance as text and tables.
func printBalance(w io.Writer, b *client.Balance) error {
	var rows [][]string
	for i := range b.Brokers {
		rows = append(rows, shareRow(&b.Brokers[i]))
	}
	if _, err := fmt.Fprintf(w, "%s\n\n", balanceSummary(b)); err != nil {
		return err
	}
	header := []string{"BROKER", "STATE", "RACK", "DISKS USED", "BYTES", "BYTES SHARE", "REPLICAS", "REPLICAS SHARE", "LEADERS", "LEADERS SHARE"}
	if err := writeTable(w, header, rows); err != nil {
		return err
	}
	err := printMoves(w, "MOVING", []string{"BYTES LEFT", "TIME LEFT"}, b.Running, b.RunningLeftOut, maxPrinted, func(m *client.BalanceMove) []string {
		left := "-"
		if d, known := m.TimeLeft(); known {
			left = timeText(d)
		}
		return []string{sizeOrDash(m.Bytes), sizeOrDash(m.Left), left}
	})
	if err != nil {
		return err
	}
	return printNextMoves(w, b, maxPrinted)
}

// balanceSummary returns the first lines of the text: the state, and everything that keeps replicas from moving.
func balanceSummary(b *client.Balance) string {
	text := "not even: " + runningText(b)
	if b.Even {
		text = "even: no replica needs to move"
	}
	if advice := modeAdvice(b); advice != "" {
		text += "\n  " + advice
	}
	text += blockerLines(b.Blockers)
	if len(b.Pinned) > 0 {
		shown := b.Pinned[:min(len(b.Pinned), maxPrinted)]
		text += "\n  pinned until \"troupe cluster balance release\": " + printable(strings.Join(shown, ", "))
		if more := len(b.Pinned) - len(shown) + b.PinnedLeftOut; more > 0 {
			text += fmt.Sprintf(", and %d more", more)
		}
	}
	return text
}

// runningText returns the number of running moves, with the bytes that they still have to copy.
func runningText(b *client.Balance) string {
	if len(b.Running) == 0 {
		return "no move is running"
	}
	var left int64
	for i := range b.Running {
		left += max(b.Running[i].Left, 0)
	}
	return fmt.Sprintf("%s running, %s left to copy", plural(int64(len(b.Running)+b.RunningLeftOut), "move"), amount.Size(left))
}

// modeAdvice says why the cluster may not balance itself, and what to do. It returns "" if the cluster may.
func modeAdvice(b *client.Balance) string {
	switch {
	case b.NeedsUpgrade:
		return "the metadata version is too old for moves; " + upgradeHint
	case !b.Allows(wire.GoalShares):
		return fmt.Sprintf("balance.mode is %s; \"troupe cluster config set balance.mode=full\" allows all moves", printable(b.Mode))
	}
	return ""
}

// blockerLines returns an indented line for each blocker. Each line begins with a line break.
func blockerLines(blockers []client.BalanceBlocker) string {
	var out strings.Builder
	for _, b := range blockers {
		if b.Kind == string(balance.BlockedByMode) { // modeAdvice says the same, with the command that helps
			continue
		}
		out.WriteString("\n  ")
		if b.Alarming {
			out.WriteString("blocked: ")
		}
		out.WriteString(printable(b.Why))
		if b.Wait > 0 {
			fmt.Fprintf(&out, " (%s left)", timeText(b.Wait))
		}
	}
	return out.String()
}

func shareRow(s *client.BrokerShare) []string {
	state, used := string(s.Standing), "-"
	if s.Gone {
		state = "gone"
	}
	if s.Draining && state != string(wire.BrokerDraining) {
		state += ", draining"
	}
	if s.Capacity > 0 {
		used = fmt.Sprintf("%.0f %%", 100*float64(s.Capacity-s.Free)/float64(s.Capacity))
	}
	return []string{
		strconv.Itoa(int(s.Broker)), state, cmp.Or(s.Rack, "none"), used, amount.Size(s.Has.Bytes), amount.Size(s.Share.Bytes),
		strconv.Itoa(s.Has.Replicas), strconv.Itoa(s.Share.Replicas), strconv.Itoa(s.Has.Leaders), strconv.Itoa(s.Share.Leaders),
	}
}

func printNextMoves(w io.Writer, b *client.Balance, limit int) error {
	return printMoves(w, "NEXT", nil, b.Next, b.NextLeftOut, limit, func(m *client.BalanceMove) []string { return []string{sizeOrDash(m.Bytes)} })
}

// printMoves writes an empty line and a table with at most limit moves, or nothing if there are no moves. The function
// sizes returns the cells of the column BYTES and of the further columns.
func printMoves(w io.Writer, title string, further []string, moves []client.BalanceMove, leftOut, limit int,
	sizes func(*client.BalanceMove) []string,
) error {
	var rows [][]string
	for i := range moves[:min(len(moves), limit)] {
		m := &moves[i]
		to := strings.TrimSpace(joinIDs(m.To) + " " + m.ToDir)
		place := []string{partitionRef{m.Topic, m.Partition}.String(), orDash(joinIDs(m.From)), orDash(to)}
		rows = append(rows, slices.Concat(place, sizes(m), []string{string(m.Goal), orDash(m.Why)}))
	}
	if len(rows) == 0 {
		return nil
	}
	_, _ = fmt.Fprintln(w) // the next write returns the same error
	err := writeTable(w, slices.Concat([]string{title, "FROM", "TO", "BYTES"}, further, []string{"GOAL", "WHY"}), rows)
	if more := len(moves) - len(rows) + leftOut; err == nil && more > 0 {
		_, err = fmt.Fprintf(w, "and %d more\n", more)
	}
	return err
}

func sizeOrDash(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	return amount.Size(bytes)
}

// timeText formats an estimate, rounded up to whole seconds.
func timeText(d time.Duration) string { return (d + time.Second - 1).Truncate(time.Second).String() }
