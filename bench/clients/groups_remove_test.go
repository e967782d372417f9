package clients

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Kafka's admin client removes either the static members with given instance ids, or all members. Only the removed members lose their
// partitions. If a removed member is still running, it joins again.
func TestAdminClientRemovesMembers(t *testing.T) {
	t.Parallel()
	admin := openJava(t, bootstrap)
	for _, how := range []request{{Protocol: classic}, {Protocol: modern}} {
		t.Run(how.Protocol, func(t *testing.T) {
			t.Parallel()
			c := newTestGroup(t, 6)
			members := map[string]*watched{
				"one": c.watch(how, kgo.InstanceID("one")), "two": c.watch(how, kgo.InstanceID("two")), "": c.watch(how),
			}
			for _, m := range members {
				m.give() // members return revoked partitions without delay
			}
			c.expectShared(members)
			for _, remove := range []struct {
				instances []string
				refused   string
				removed   []string
			}{
				{instances: []string{"two"}, removed: []string{"two"}},
				{instances: []string{"nobody"}, refused: "UnknownMemberIdException"},
				{removed: []string{"one", "two", ""}},
			} {
				before := losses(members)
				_, err := admin.do(t.Context(), request{Op: "remove", Group: c.group, Instances: remove.instances})
				if remove.refused == "" && err != nil || remove.refused != "" && (err == nil || !strings.Contains(err.Error(), remove.refused)) {
					t.Fatalf("error for the removal of instances %q = %v, want one with the text %q (no error if this text is empty)", remove.instances, err, remove.refused)
				}
				for _, name := range remove.removed {
					eventually(t, "the removed member loses its partitions", func() bool { return losses(members)[name] > before[name] })
					before[name] = losses(members)[name]
				}
				c.expectShared(members)
				for name, lost := range losses(members) {
					if lost != before[name] {
						t.Errorf("partitions that member %q lost when %q were removed = %d, want 0", name, remove.instances, lost-before[name])
					}
				}
			}
		})
	}
}

// expectShared waits until all members have the same number of partitions.
func (c *testGroup) expectShared(members map[string]*watched) {
	c.t.Helper()
	eventually(c.t, "the members share the partitions", func() bool {
		for _, m := range members {
			if partitions, _ := m.has(); partitions != int(c.partitions)/len(members) {
				return false
			}
		}
		return true
	})
}

// losses returns how many partitions each member has lost.
func losses(members map[string]*watched) map[string]int {
	lost := map[string]int{}
	for name, m := range members {
		_, lost[name] = m.has()
	}
	return lost
}
