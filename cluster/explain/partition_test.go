package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestPartitionDiagnosisNamesCauseAndCommand(t *testing.T) {
	ids := func(ids ...wire.BrokerID) []wire.BrokerID { return ids }
	const full = "the disk of log directory /data is full: it takes no more records until space is freed"
	for name, c := range map[string]struct {
		partition wire.Partition
		minISR    int
		change    func(p *Partition)
		state     wire.ExplainedState
		says      []string // parts of the summary and of the first finding
		command   string
	}{
		"all is well": {wire.Partition{Leader: 1, ISR: ids(1, 2, 3)}, 2, nil, wire.StateFine, []string{"orders/0 is fine: broker 1 leads it, and all 3 replicas are in sync."}, ""},
		"a broker is stopped": {
			wire.Partition{Leader: 1, ISR: ids(1, 2), Offline: ids(3)},
			2, func(p *Partition) { p.Brokers[2].Standing = wire.BrokerFenced }, wire.StateWarning,
			[]string{"only 2 of 3 replicas are in sync", "replica on broker 3", "Broker 3 (10.0.0.3:7946) is not running"},
			"troupe cluster health",
		},
		"too few replicas are in sync": {
			wire.Partition{Leader: 1, ISR: ids(1), Offline: ids(2, 3)},
			2, func(p *Partition) { p.Brokers[1].Standing = wire.BrokerFenced }, wire.StateProblem,
			[]string{"Producers with acks=all cannot write to orders/0.", "1 of 3 replicas are in sync, and min.insync.replicas requires 2.", "Broker 2"},
			"troupe cluster health",
		},
		"the last replica in sync is stopped": {
			wire.Partition{Leader: wire.NoBroker, ELR: ids(2), Offline: ids(2)},
			1, func(p *Partition) { p.Brokers[1].Standing = wire.BrokerFenced }, wire.StateProblem,
			[]string{"Clients cannot use orders/0.", "has no leader", "Only broker 2 may lead", "Broker 2 (10.0.0.2:7946) is not running"},
			"troupe cluster health",
		},
		"the only running replica is short": {
			wire.Partition{Leader: wire.NoBroker, LastKnownELR: ids(1, 2, 3), Offline: ids(3)},
			1, func(p *Partition) { p.Refilling, p.Brokers[2].Standing = ids(1), wire.BrokerFenced }, wire.StateProblem,
			[]string{"Broker 1 lacks records that it had confirmed", "The most complete one leads", "Broker 3 (10.0.0.3:7946) is not running"},
			"troupe cluster health",
		},
		"the last replica in sync has an empty disk, and another one is stopped": {
			wire.Partition{Leader: wire.NoBroker, LastKnownELR: ids(2), Offline: ids(2, 3)},
			1, func(p *Partition) { p.Brokers[2].Standing = wire.BrokerFenced }, wire.StateProblem,
			[]string{"Broker 2 is running without the log of this replica", "also offline on broker 3. An unclean election ignores"},
			"troupe cluster health",
		},
		"no replica may lead": {
			wire.Partition{Leader: wire.NoBroker},
			1, nil, wire.StateProblem,
			[]string{"has no leader", "No replica may lead"},
			"troupe topic elect-leaders orders --partition 0 --unclean",
		},
		"there is no controller": {
			wire.Partition{Leader: 2, ISR: ids(1, 2, 3), Offline: ids(2)},
			1, func(p *Partition) { p.Brokers[1].Standing = wire.BrokerUnreachable }, wire.StateProblem,
			[]string{"there is no controller that can elect another leader", "Broker 2"},
			"troupe cluster health",
		},
		"a disk is full": {
			wire.Partition{Leader: 1, ISR: ids(1, 2)},
			1, func(p *Partition) { p.Brokers[2].Concerns = wire.ClassifySentences([]string{full}, nil) }, wire.StateWarning,
			[]string{"replica on broker 3", "Broker 3: " + full},
			"troupe cluster health",
		},
		"the disk of the leader is full": {
			wire.Partition{Leader: 1, ISR: ids(1, 2, 3)},
			1, func(p *Partition) { p.Brokers[0].Concerns = wire.ClassifySentences([]string{full}, nil) }, wire.StateWarning,
			[]string{"Broker 1 is the leader.", "Broker 1: " + full},
			"troupe cluster health",
		},
		"a broker hangs": {
			wire.Partition{Leader: 1, ISR: ids(1, 2)},
			1, func(p *Partition) {
				p.Missing = []wire.MissingReport{{Broker: 3, Reason: "it has not answered in time"}}
			}, wire.StateWarning,
			[]string{"does not answer the other brokers: it has not answered in time"},
			"troupe cluster health",
		},
		"the link to a follower is cut": {
			wire.Partition{Leader: 1, ISR: ids(1, 2)},
			1, func(p *Partition) {
				p.States = []wire.ReplicaState{{Broker: 1, End: 1500, Unlinked: ids(3)}, {Broker: 3, End: 500, Unlinked: ids(1)}}
			}, wire.StateWarning,
			[]string{"The replica on broker 3 lacks 1,000 records.", "no connection between broker 1, which is the leader, and broker 3, although both are running"},
			"troupe cluster describe",
		},
		"no broker reaches a follower": {
			wire.Partition{Leader: 1, ISR: ids(1, 2)},
			1, func(p *Partition) {
				p.States = []wire.ReplicaState{{Broker: 1, Unlinked: ids(3)}, {Broker: 2, Unlinked: ids(3)}}
				p.Missing = []wire.MissingReport{{Broker: 3, Reason: "it cannot be reached"}}
			}, wire.StateWarning,
			[]string{"Broker 3 (10.0.0.3:7946) does not answer the other brokers: it cannot be reached."},
			"troupe cluster health",
		},
		"producers wait for a slow link": {
			wire.Partition{Leader: 1, ISR: ids(1, 2, 3)},
			1, func(p *Partition) { p.States = []wire.ReplicaState{{Broker: 1, Congested: ids(2)}} }, wire.StateWarning,
			[]string{"wait for broker 2, which is in sync", "has more records for broker 2 than the connection between them can take"},
			"troupe cluster describe",
		},
		"the disk of the last replica in sync has failed": {
			wire.Partition{Leader: wire.NoBroker, ELR: ids(2), Offline: ids(2)},
			1, func(p *Partition) {
				p.States = []wire.ReplicaState{{Broker: 2, Directory: "/b", Disk: wire.DiskOffline, Problem: wire.Errorf(wire.KafkaStorageError, "input/output error")}}
			}, wire.StateProblem,
			[]string{"Only broker 2 may lead", "does not use the disk of log directory /b on broker 2 any more: input/output error."},
			"troupe cluster replace-directory --help",
		},
		"only another disk of the leader is full": {
			wire.Partition{Leader: 1, ISR: ids(1, 2, 3)},
			1, func(p *Partition) {
				p.Brokers[0].Concerns = wire.ClassifySentences([]string{full}, nil)
				p.States = []wire.ReplicaState{{Broker: 1, Directory: "/other"}}
			}, wire.StateFine,
			[]string{"is fine"},
			"",
		},
		"a replica is damaged": {
			wire.Partition{Leader: 1, ISR: ids(1, 2)}, 1, func(p *Partition) { p.Damaged = ids(3) }, wire.StateWarning, []string{"records on broker 3 are damaged"}, "troupe cluster health",
		},
		"a replica catches up": {
			wire.Partition{Leader: 1, ISR: ids(1, 2)}, 1, nil, wire.StateWarning, []string{"Broker 3 is running, and copies the missing records"}, "troupe cluster health",
		},
		"produce requests take long": {
			wire.Partition{Leader: 1, ISR: ids(1, 2, 3)}, 1, func(p *Partition) {
				p.Reports = []wire.BrokerReport{{Broker: 1, History: []wire.Sample{{Slow: 3 * time.Second}}}}
			}, wire.StateWarning, []string{"take longer than 3s"}, "troupe cluster describe",
		},
	} {
		p := Partition{Partition: c.partition, Topic: "orders", MinISR: c.minISR}
		p.Replicas = ids(1, 2, 3)
		for _, id := range p.Replicas {
			address := "10.0.0." + string(rune('0'+id)) + ":7946"
			p.Brokers = append(p.Brokers, wire.ClusterBroker{Broker: wire.Broker{ID: id}, ClusterAddress: address, Standing: wire.BrokerOnline})
		}
		if c.change != nil {
			c.change(&p)
		}
		d := p.Diagnose()
		text, command := d.Summary, ""
		if len(d.Findings) > 0 {
			text, command = text+" "+strings.Join(d.Findings[0].Chain, " "), d.Findings[0].Command
		}
		if d.State != c.state || command != c.command {
			t.Errorf("%s: state = %s with command %q, want %s with command %q", name, d.State, command, c.state, c.command)
		}
		for _, part := range c.says {
			if !strings.Contains(text, part) {
				t.Errorf("%s: explanation = %q, want %q in it", name, text, part)
			}
		}
	}
}

func TestShellWordQuotesNames(t *testing.T) {
	for name, want := range map[string]string{
		"billing": "billing", "a b": "'a b'", "$(reboot)": "'$(reboot)'", "it's": `'it'\''s'`, "": "''",
		"/data/a-1": "/data/a-1", "/my data": "'/my data'", "$(x)": "'$(x)'",
	} {
		if got := ShellWord(name); got != want {
			t.Errorf("ShellWord(%q) = %s, want %s", name, got, want)
		}
	}
}
