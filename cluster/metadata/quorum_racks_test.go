package metadata

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

func (q *quorumCluster) askForVoters(n string) {
	q.t.Helper()
	if err := q.alter(allBrokers, false, set(settings.KeyVoters, n)); err != nil {
		q.t.Fatal(err)
	}
}

func (q *quorumCluster) revive(id wire.BrokerID) {
	delete(q.silent, 100+uint64(id))
	q.fence(false, id)
}

// voterRacks returns the racks of the voters, sorted and joined, such as "aab".
func (q *quorumCluster) voterRacks() string {
	var names []string
	for _, id := range q.voters() {
		names = append(names, q.img.brokerByRaftID(id).Rack)
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

// grown returns a cluster whose brokers have joined one after the other. Each letter is the rack of a broker.
func grown(t testing.TB, racks string) *quorumCluster {
	t.Helper()
	q := newQuorumCluster(t, racks[:1])
	for i := 1; i < len(racks); i++ {
		q.register(wire.BrokerID(i+1), racks[i:i+1])
		q.settle()
	}
	return q
}

func TestVotersMoveToRacksThatJoinLater(t *testing.T) {
	for racks, want := range map[string]string{
		"aabbcc": "abc", "aaabbc": "abc", "aaaaab": "aab", "aaaaaaabc": "aaabc", "aaaaaaabbcde": "abcde",
	} {
		q := grown(t, racks)
		if got := q.voterRacks(); got != want || q.state.Self != 101 {
			t.Errorf("brokers in racks %s have voters in %s and leader %d, want %s and the first leader", racks, got, q.state.Self, want)
		}
	}
}

func TestVoterReturnsToRackOnceItsLearnerIsStableAndAllVotersKeepUp(t *testing.T) {
	q := newQuorumCluster(t, "b", "b", "a", "a", "c", "c")
	q.settle()
	q.kill(3)
	q.kill(4)
	q.settle()
	if got := q.voterRacks(); strings.Contains(got, "a") {
		t.Fatalf("voters while rack a is away = %s, want none in a", got)
	}
	without := q.voters()
	for range 10 { // rack a returns again and again, but never for long enough
		q.revive(4)
		for range stableAfter/time.Second - 1 {
			if change := q.next(); change != nil {
				q.make(change)
			}
			q.now = q.now.Add(time.Second)
		}
		q.kill(4)
		q.next()
	}
	q.revive(4)
	q.behind[without[1]] = true
	q.settle()
	if !slices.Equal(q.voters(), without) {
		t.Fatalf("voters = %v, want still %v", q.voters(), without)
	}
	q.behind[without[1]] = false
	q.settle()
	if got := q.voterRacks(); got != "abc" {
		t.Errorf("voters after rack a has returned = %s, want abc", got)
	}
}

func TestSettingChoosesThreeOrFiveVoters(t *testing.T) {
	q := grown(t, "aabb")
	q.askForVoters("5")
	q.settle()
	if got := len(q.voters()); got != 3 {
		t.Errorf("voters of four brokers = %d, want 3", got)
	}
	q.register(5, "c")
	q.settle()
	if got := q.voterRacks(); got != "aabbc" {
		t.Errorf("voters of five brokers = %s, want aabbc", got)
	}
	q.askForVoters("3")
	q.settle()
	if got := q.voterRacks(); got != "abc" {
		t.Errorf("voters after the setting was lowered = %s, want abc", got)
	}
	if err := q.alter(allBrokers, false, set(settings.KeyVoters, "4")); wire.Code(err) != wire.InvalidConfig {
		t.Errorf("setting four voters = %v, want INVALID_CONFIG", err)
	}
}

// After any failures, no rack has two voters more than a rack with a spare broker, and the changes end.
func TestVotersEndInBestSpread(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		racks := rapid.StringMatching(`[a-d]{3,10}`).Draw(rt, "racks")
		q := grown(t, racks)
		away := rapid.SliceOfDistinct(rapid.IntRange(2, len(racks)), rapid.ID).Draw(rt, "away")
		for _, id := range away {
			q.kill(wire.BrokerID(id))
			q.settle()
		}
		for _, id := range away {
			q.revive(wire.BrokerID(id))
		}
		q.settle()
		counts := make(map[rune]int)
		for _, rack := range q.voterRacks() {
			counts[rack]++
		}
		most := slices.Max(slices.Collect(maps.Values(counts)))
		for _, rack := range racks {
			if counts[rack] < strings.Count(racks, string(rack)) && counts[rack]+2 <= most {
				rt.Fatalf("voters are in %s, want one more in %c", q.voterRacks(), rack)
			}
		}
		voters, learners := q.voters(), q.learners()
		q.settle()
		if !slices.Equal(q.voters(), voters) || !slices.Equal(q.learners(), learners) {
			rt.Fatalf("members changed from %v and %v to %v and %v, want no change", voters, learners, q.voters(), q.learners())
		}
	})
}
