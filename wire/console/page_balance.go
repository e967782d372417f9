package console

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// balanceTime limits how long the page waits for the controller. It is shorter than the time for which console.js waits.
const balanceTime = 5 * time.Second

// balancePage compares the brokers with their shares, and shows the moves of the planner.
type balancePage struct {
	frame
	Err           error // why the page has no balance, or nil
	Balance       wire.Balance
	Class         string                // CSS class of the summary
	Blockers      []wire.BalanceBlocker // without the one about balance.mode, for which the page has its own sentence
	Charts        []shareChart
	Running, Next balanceMoves
}

// shareChart has one bar for each broker.
type shareChart struct {
	Title string
	Bars  []shareBar
}

// shareBar shows what a broker has, with a mark at its share.
type shareBar struct {
	Broker      wire.BrokerID
	State       string // "" for a broker that is online
	Has, Share  string
	Width, Mark int // percentages of the largest value in the chart
}

// balanceMoves is a list of moves for a table.
type balanceMoves struct {
	Rows []balanceMoveRow
	More int // moves that are not shown
}

// balanceMoveRow is a move with its progress.
type balanceMoveRow struct {
	*wire.BalanceMove
	Done int    // percentage of the bytes that are already copied; -1 if unknown
	Time string // time left, or "" if it is unknown
}

// balance serves the page with the shares of the brokers.
func (c *Console) balance(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), balanceTime)
	defer cancel()
	page := balancePage{frame: c.frame(r, "Balance · Troupe"), Class: "note"}
	page.Balance, page.Err = c.source.Balance(ctx)
	if page.Err != nil && ctx.Err() != nil {
		page.Err = wire.Errorf(wire.RequestTimedOut, "the controller does not answer")
	}
	b := &page.Balance
	switch {
	case slices.ContainsFunc(b.Blockers, func(one wire.BalanceBlocker) bool { return one.Alarming }):
		page.Class = "bad"
	case b.Even:
		page.Class = "good"
	}
	page.Blockers = slices.DeleteFunc(slices.Clone(b.Blockers), func(one wire.BalanceBlocker) bool { return one.Kind == "mode" })
	page.Charts = []shareChart{
		newShareChart("Bytes", b.Brokers, sizeOf, func(l wire.BrokerLoad) int64 { return l.Bytes }),
		newShareChart("Replicas", b.Brokers, grouped, func(l wire.BrokerLoad) int64 { return int64(l.Replicas) }),
		newShareChart("Preferred leaders", b.Brokers, grouped, func(l wire.BrokerLoad) int64 { return int64(l.Leaders) }),
	}
	page.Running, page.Next = newBalanceMoves(b.Running, b.RunningLeftOut), newBalanceMoves(b.Next, b.NextLeftOut)
	c.render(w, http.StatusOK, "balance.html", &page)
}

func newShareChart(title string, brokers []wire.BrokerShare, format func(int64) string, value func(wire.BrokerLoad) int64) shareChart {
	largest := int64(1)
	for i := range brokers {
		largest = max(largest, value(brokers[i].Has), value(brokers[i].Share))
	}
	chart := shareChart{Title: title}
	for i := range brokers {
		b := &brokers[i]
		has, share := value(b.Has), value(b.Share)
		bar := shareBar{Broker: b.Broker, Has: format(has), Share: format(share), Width: percentage(has, largest), Mark: percentage(share, largest)}
		switch {
		case b.Draining:
			bar.State = string(wire.BrokerDraining)
		case b.Gone:
			bar.State = "gone"
		case b.Standing != wire.BrokerOnline:
			bar.State = string(b.Standing)
		}
		chart.Bars = append(chart.Bars, bar)
	}
	return chart
}

// percentage returns a part of a positive whole, from 0 to 100.
func percentage(part, whole int64) int {
	return int(100 * float64(min(max(part, 0), whole)) / float64(whole))
}

func newBalanceMoves(moves []wire.BalanceMove, leftOut int) balanceMoves {
	shown := moves[:min(len(moves), pageRows)]
	list := balanceMoves{More: leftOut + len(moves) - len(shown)}
	for i := range shown {
		m := &shown[i]
		row := balanceMoveRow{BalanceMove: m, Done: -1}
		switch {
		case m.Left == 0:
			row.Done = 100
		case m.Left > 0 && m.Bytes > 0:
			row.Done = percentage(m.Bytes-m.Left, m.Bytes)
		}
		if left, known := m.TimeLeft(); known {
			row.Time = lasting(left)
		}
		list.Rows = append(list.Rows, row)
	}
	return list
}
