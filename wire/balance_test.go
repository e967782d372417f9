package wire

import (
	"math"
	"slices"
	"testing"
	"time"
)

func balanceSamples() map[string]Message {
	return map[string]Message{
		"balance request": &BalanceRequest{Without: []BrokerID{3}},
		"balance": &Balance{
			Mode: "repair", ModeSet: true, Even: true, RunningLeftOut: 1, NextLeftOut: 2, Pinned: []string{"clicks"}, PinnedLeftOut: 3,
			Brokers: []BrokerShare{{
				Broker: 3, Rack: "r", Standing: BrokerFenced, Gone: true, Capacity: 1 << 40, Free: 1 << 39,
				Has: BrokerLoad{Bytes: 1 << 33, Replicas: 4, Leaders: 5}, Share: BrokerLoad{Bytes: 6, Replicas: 7, Leaders: 8},
			}},
			Running: []BalanceMove{{
				Topic: "orders", Partition: 7, Goal: GoalRepair, Why: "broker 3 is gone", From: []BrokerID{3}, To: []BrokerID{4},
				Bytes: 1 << 33, Left: -1, Rate: 1000,
			}},
			Next:     []BalanceMove{{Topic: "events", Goal: GoalRoom, From: []BrokerID{1}, To: []BrokerID{1}, ToDir: "/disk2"}},
			Blockers: []BalanceBlocker{{Kind: "outage", Alarming: true, Why: "many brokers are down", Wait: time.Minute}},
		},
		"release topics":  &ReleaseTopics{All: true, Topics: []string{"clicks"}},
		"released topics": &ReleasedTopics{Topics: []string{"clicks"}},
	}
}

func TestRemovalOfOlderVersionHasNoRateAndIsNotAutomatic(t *testing.T) {
	var req RemoveBroker
	if err := Parse([]byte{0x92, 3, 0xc2}, &req); err != nil || req != (RemoveBroker{Broker: 3}) {
		t.Errorf("request of an older client = %+v, %v; want only broker 3", req, err)
	}
	var reply RemovedBroker
	if err := Parse([]byte{0x93, 7, 5, 0xc2}, &reply); err != nil || reply != (RemovedBroker{Left: 7, Moving: 5}) {
		t.Errorf("answer of an older broker = %+v, %v; want only 7 left and 5 moving", reply, err)
	}
}

func TestTimeLeftNeedsBytesAndRate(t *testing.T) {
	for _, c := range []struct {
		left, rate int64
		want       time.Duration
		known      bool
	}{
		{3000, 2000, 1500 * time.Millisecond, true},
		{0, 2000, 0, true},
		{-1, 2000, 0, false},
		{3000, 0, 0, false},
		{math.MaxInt64, 1, 10 * 365 * 24 * time.Hour, true},
	} {
		if got, known := (&BalanceMove{Left: c.left, Rate: c.rate}).TimeLeft(); got != c.want || known != c.known {
			t.Errorf("time for %d bytes at %d a second = %s, %t; want %s, %t", c.left, c.rate, got, known, c.want, c.known)
		}
	}
}

func TestModeAndMetadataVersionDecideWhichGoalsAreAllowed(t *testing.T) {
	all := []BalanceGoal{GoalDrain, GoalRepair, GoalRoom, GoalShares}
	for _, c := range []struct {
		balance Balance
		want    []BalanceGoal
	}{
		{Balance{Mode: "full"}, all},
		{Balance{Mode: "repair"}, all[:2]},
		{Balance{Mode: "off"}, all[:1]},
		{Balance{Mode: "full", NeedsUpgrade: true}, nil},
	} {
		if got := slices.DeleteFunc(slices.Clone(all), func(g BalanceGoal) bool { return !c.balance.Allows(g) }); !slices.Equal(got, c.want) {
			t.Errorf("goals in mode %s with NeedsUpgrade %t = %v, want %v", c.balance.Mode, c.balance.NeedsUpgrade, got, c.want)
		}
	}
}
