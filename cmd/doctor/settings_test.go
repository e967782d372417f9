package doctor

import (
	"strconv"
	"strings"
	"testing"
)

func TestObjectionOfBrokerBecomesFinding(t *testing.T) {
	for _, refusal := range []bool{false, true} {
		objections := []Objection{{Key: "a.b", Problem: "nothing is confirmed", Remedy: "remove it", Refusal: refusal}}
		const problem = "setting a.b: nothing is confirmed"
		expect(t, CheckSettings("server.properties", objections), problem, "remove it", !refusal)

		brokers := []Broker{{ID: 1, Online: true, Host: "host1"}, {ID: 2, Online: true, Host: "host2"}}
		upgrade := Upgrade{MayLose: 1, Cluster: &Cluster{Brokers: brokers}, Config: "server.properties", Objections: objections}
		expect(t, CheckUpgrade(&upgrade), problem, "remove it", true)

		brokers[1].Objections, upgrade.Objections = objections, nil // a broker of an older version reports nothing itself
		expect(t, CheckUpgrade(&upgrade), problem, "remove it", true)

		brokers[1].Concerns = Warnings(objections)
		expect(t, CheckCluster(upgrade.Cluster), problem, "remove it", !refusal)
		expect(t, CheckUpgrade(&upgrade), problem, "remove it", true)
	}
}

func TestWarningsNameEveryKeyWithRefusalsFirst(t *testing.T) {
	objections := make([]Objection, 12)
	for i := range objections {
		objections[i] = Objection{Key: "key." + strconv.Itoa(10+i), Problem: "wrong", Remedy: "remove it", Refusal: i == 11}
	}
	warnings := Warnings(objections).Sentences()
	if len(warnings) != maxWarnings || !strings.HasPrefix(warnings[0], "setting key.21: ") {
		t.Errorf("warnings = %q, want %d, and the refusal of key.21 first", warnings, maxWarnings)
	}
	for _, o := range objections {
		if !strings.Contains(strings.Join(warnings, " "), o.Key) {
			t.Errorf("warnings = %q, want them to name %s", warnings, o.Key)
		}
	}
}
