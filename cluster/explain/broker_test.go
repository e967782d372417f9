package explain

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestBrokerDiagnosisNamesCauseAndCommand(t *testing.T) {
	disk := func(free int64, growth wire.DiskGrowth) *wire.BrokerReport {
		return &wire.BrokerReport{Disks: []wire.Disk{{Path: "/data", Total: 1000, Free: free, Logs: 400, Growth: growth}}}
	}
	for name, c := range map[string]struct {
		broker Broker
		state  wire.ExplainedState
		says   []string // parts of the summary and of the findings, in this order
	}{
		"all is well": {Broker{Report: disk(500, wire.DiskGrowth{})}, wire.StateFine, []string{"Broker 3 and its disks are fine."}},
		"the broker is stopped": {
			Broker{ClusterBroker: wire.ClusterBroker{Standing: wire.BrokerFenced}, Missing: "it is fenced"},
			wire.StateProblem,
			[]string{"Broker 3 does not serve clients.", "(10.0.0.3:7946)", "Broker 3 is not running", "Start broker 3 again", "troupe cluster remove-broker 3"},
		},
		"the broker hangs": {
			Broker{Missing: "it has not answered in time"},
			wire.StateWarning,
			[]string{"Broker 3 does not report its state.", "it has not answered in time.", "Look at the process"},
		},
		"the broker is shutting down": {
			Broker{ClusterBroker: wire.ClusterBroker{Standing: wire.BrokerShuttingDown}, Report: disk(500, wire.DiskGrowth{})},
			wire.StateWarning,
			[]string{"Broker 3 is shutting down.", "Other brokers take over"},
		},
		"a disk is offline": {
			Broker{ClusterBroker: wire.ClusterBroker{Concerns: wire.ClassifySentences([]string{"log directory /lost is offline: its disk is not mounted"}, nil)}, Report: disk(500, wire.DiskGrowth{})},
			wire.StateProblem,
			[]string{"needs attention", "/lost is offline", "replace the log directory"},
		},
		"a disk is slow": {
			Broker{ClusterBroker: wire.ClusterBroker{Concerns: wire.ClassifySentences([]string{"the disk of log directory /data is slow: a sync takes 2s"}, nil)}, Report: disk(500, wire.DiskGrowth{})},
			wire.StateProblem,
			[]string{"/data is slow", "Find out whether the disk of broker 3 begins to fail"},
		},
		"a disk is nearly full": {
			Broker{Report: disk(100, wire.DiskGrowth{})},
			wire.StateWarning,
			[]string{"needs attention", "/data is 90 % full.", "Free space"},
		},
		"other files fill a disk": {
			Broker{Report: &wire.BrokerReport{Disks: []wire.Disk{{Path: "/data", Total: 10_000, Free: 1000, Logs: 20}}}},
			wire.StateWarning,
			[]string{"/data is 90 % full.", "Other files fill this disk: the logs of broker 3 take less than 1 % of the used space.", "Remove other files"},
		},
		"a disk grows fast": {
			Broker{Report: disk(480, wire.DiskGrowth{Bytes: 10, During: time.Hour})},
			wire.StateWarning,
			[]string{"/data is 52 % full.", "full in 2 days if its used space continues to grow as in the last hour."},
		},
		"a disk grows slowly": {Broker{Report: disk(500, wire.DiskGrowth{Bytes: 1, During: time.Hour})}, wire.StateFine, nil},
		"produce requests take long": {
			Broker{Report: &wire.BrokerReport{History: []wire.Sample{{Slow: 2 * time.Second}}, Started: time.Unix(0, 0)}},
			wire.StateWarning,
			[]string{"1 % of the produce requests to broker 3 take longer than 2s."},
		},
	} {
		c.broker.ID, c.broker.ClusterAddress = 3, "10.0.0.3:7946"
		d := c.broker.Diagnose()
		said := d.Summary
		for _, f := range d.Findings {
			said += "\n" + strings.Join(slices.Concat(f.Chain, []string{f.Advice, f.Command}), "\n")
		}
		rest, complete := said, true
		for _, part := range c.says {
			_, after, found := strings.Cut(rest, part)
			rest, complete = after, complete && found
		}
		if d.State != c.state || !complete {
			t.Errorf("%s: state and explanation = %s,\n%s\nwant %s, and the parts %q in this order",
				name, d.State, said, c.state, c.says)
		}
	}
}
