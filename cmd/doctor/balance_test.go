package doctor

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestCheckClusterFindsUnevenBrokersAndTheirCause(t *testing.T) {
	type change = func(*wire.Balance)
	empty := func(b *wire.Balance) { b.Brokers[0].Has.Replicas, b.Brokers[1].Has = 200, wire.BrokerLoad{} }
	then := func(first, second change) change { return func(b *wire.Balance) { first(b); second(b) } }
	for name, c := range map[string]struct {
		change        change
		problem, mend string
	}{
		"even":         {func(*wire.Balance) {}, "", ""},
		"empty broker": {empty, "is empty, and its share is 100 replicas", "troupe cluster balance"},
		"empty, mode":  {then(empty, func(b *wire.Balance) { b.Mode = "repair" }), "balance.mode is repair", "balance.mode=full"},
		"empty, old metadata": {
			then(empty, func(b *wire.Balance) { b.Mode, b.ModeSet, b.NeedsUpgrade = "off", false, true }), "is empty", "finish-upgrade",
		},
		"empty, moving": {then(empty, func(b *wire.Balance) { b.Running = make([]wire.BalanceMove, 1) }), "is moving replicas", "--wait"},
		"empty, pinned": {then(empty, func(b *wire.Balance) { b.Pinned = []string{"orders"} }), "pinned topics", "troupe cluster balance"},
		"empty, fenced": {func(b *wire.Balance) { b.Brokers[1].Has, b.Brokers[1].Standing = wire.BrokerLoad{}, wire.BrokerFenced }, "", ""},
		"tiny share": {func(b *wire.Balance) {
			b.Brokers[1].Has, b.Brokers[1].Share = wire.BrokerLoad{}, wire.BrokerLoad{Replicas: 1}
		}, "", ""},
		"many bytes":    {func(b *wire.Balance) { b.Brokers[0].Has.Bytes = 120 << 30 }, "it has 122880 MB, and its share is 102400 MB", "troupe cluster balance"},
		"some bytes":    {func(b *wire.Balance) { b.Brokers[0].Has.Bytes = 119 << 30 }, "", ""},
		"small cluster": {func(b *wire.Balance) { b.Brokers[0].Has.Bytes, b.Brokers[0].Share.Bytes = 900<<20, 1<<20 }, "", ""},
		"many replicas": {func(b *wire.Balance) { b.Brokers[0].Has.Replicas = 120 }, "it has 120 replicas, and its share is 100", "troupe cluster balance"},
		"cordoned":      {func(b *wire.Balance) { b.Brokers[0].Share = wire.BrokerLoad{} }, "", ""},
		"upgraded":      {func(b *wire.Balance) { b.Mode, b.ModeSet = "off", false }, "as after an upgrade", "balance.mode=full"},
		"off by choice": {func(b *wire.Balance) { b.Mode = "off" }, "", ""},
		"single broker": {func(b *wire.Balance) { b.Mode, b.ModeSet, b.Brokers = "off", false, b.Brokers[:1] }, "", ""},
		"no room": {
			func(b *wire.Balance) {
				b.Blockers = []wire.BalanceBlocker{{Why: "the brokers settle"}, {Alarming: true, Why: "no disk has room"}}
			},
			"no disk has room", "troupe cluster balance",
		},
	} {
		t.Run(name, func(t *testing.T) {
			load := wire.BrokerLoad{Bytes: 100 << 30, Replicas: 100, Leaders: 50}
			b := wire.Balance{Mode: "full", ModeSet: true, Brokers: []wire.BrokerShare{
				{Broker: 1, Standing: wire.BrokerOnline, Has: load, Share: load}, {Broker: 2, Standing: wire.BrokerOnline, Has: load, Share: load},
			}}
			c.change(&b)
			expect(t, CheckCluster(&Cluster{Balance: &b}), c.problem, c.mend, true)
		})
	}
}
