package console

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Balance describes a cluster whose second broker has just joined, unless the test changes the answer.
func (b *fakeBroker) Balance(context.Context) (wire.Balance, error) {
	share := wire.BrokerLoad{Bytes: 2 << 30, Replicas: 6, Leaders: 3}
	from, to := []wire.BrokerID{1}, []wire.BrokerID{2}
	balance := wire.Balance{
		Mode: "full", ModeSet: true, Pinned: []string{"access-log"}, NextLeftOut: 2,
		Brokers: []wire.BrokerShare{
			{Broker: 1, Standing: wire.BrokerOnline, Has: wire.BrokerLoad{Bytes: 4 << 30, Replicas: 12, Leaders: 6}, Share: share},
			{Broker: 2, Standing: wire.BrokerOnline, Share: share},
		},
		Running: []wire.BalanceMove{
			{Topic: "orders", Goal: wire.GoalShares, Why: "broker 2 is empty", From: from, To: to, Bytes: 1 << 30, Left: 1 << 28, Rate: 1 << 20},
			{Topic: "access-log", Partition: 1, Goal: wire.GoalClient, To: to, Bytes: -1, Left: -1},
		},
		Next:     []wire.BalanceMove{{Topic: "orders", Partition: 1, Goal: wire.GoalRoom, From: from, To: from, ToDir: "/disk2", Bytes: 5 << 19}},
		Blockers: []wire.BalanceBlocker{{Why: "the brokers are not steady yet", Wait: 3 * time.Minute}},
	}
	if b.balanceSet != nil {
		b.balanceSet(&balance)
	}
	return balance, b.balanceErr
}

func TestBalancePageShowsSharesMovesAndBlockers(t *testing.T) {
	const path = "/brokers/balance"
	for name, c := range map[string]struct {
		change func(*wire.Balance)
		err    error
		want   []string
	}{
		"moving": {want: []string{
			`class="health note"`, "The cluster is moving replicas.", "the brokers are not steady yet (3\u00a0min left).",
			`width="100" height="10"/><line x1="50"`, `width="0" height="10"/><line x1="50"`, "4.0\u00a0GiB <small>of 2.0\u00a0GiB", "12 <small>of 6",
			"75&nbsp;%", "4\u00a0min", "256.0\u00a0MiB", "shares: broker 2 is empty", "unknown</span>",
			"1 <code>/disk2</code>", "2 more moves are not shown", `<a href="/topics/access-log">access-log</a>`,
		}},
		"even": {
			change: func(b *wire.Balance) {
				*b = wire.Balance{Mode: "full", Even: true, Brokers: make([]wire.BrokerShare, 1)}
			},
			want: []string{`class="health good"`, "The cluster is even.", "No move is running.", "No move is planned."},
		},
		"blocked": {
			change: func(b *wire.Balance) {
				b.Running, b.Brokers[0].Gone, b.Blockers = nil, true, []wire.BalanceBlocker{{Alarming: true, Why: "no room for <script>"}}
			},
			want: []string{`class="health bad"`, "no move is running", "Blocked:</span> no room for &lt;script&gt;.", "<small>gone</small>"},
		},
		"off":           {change: func(b *wire.Balance) { b.Mode = "off" }, want: []string{"is off.", "balance.mode=full"}},
		"old metadata":  {change: func(b *wire.Balance) { b.NeedsUpgrade = true }, want: []string{"finish-upgrade"}},
		"no controller": {err: wire.Errorf(wire.NotController, "there is no controller"), want: []string{"The balance is unknown: ", "here is no controller"}},
	} {
		t.Run(name, func(t *testing.T) {
			broker := newFakeBroker()
			broker.balanceSet, broker.balanceErr = c.change, c.err
			_, _, body := get(t, request(t, http.MethodGet, "http://"+serve(t, broker)+path))
			wantTexts(t, path, body, c.want...)
			if c.err != nil && strings.Contains(body, "Shares") {
				t.Errorf("page after an error =\n%s\nwant no shares", body)
			}
		})
	}
}
