package explain

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestEachKindOfConcernIsExplainedOrLeftToDoctor(t *testing.T) {
	type result struct {
		state wire.ExplainedState
		says  string
	}
	leftToDoctor := result{wire.StateFine, "are fine. []"}
	results := map[wire.ConcernKind]result{
		wire.ConcernDiskOffline:    {wire.StateProblem, "Repair or mount the disk of broker 3"},
		wire.ConcernDiskHangs:      {wire.StateProblem, "the kernel's log on broker 3"},
		wire.ConcernDiskFull:       {wire.StateProblem, "Free space on the disk of broker 3"},
		wire.ConcernDiskSlow:       {wire.StateProblem, "begins to fail"},
		wire.ConcernReplayWaits:    {wire.StateProblem, "Act now. troupe topic delete --help"},
		wire.ConcernShortMetadata:  {wire.StateWarning, "Act now. troupe cluster health"},
		wire.ConcernTier:           {wire.StateWarning, "before the disks fill up: troupe doctor"},
		wire.ConcernUnknown:        leftToDoctor,
		wire.ConcernJournalDamaged: leftToDoctor,
		wire.ConcernShortReplica:   leftToDoctor,
		wire.ConcernMissingLink:    leftToDoctor,
		wire.ConcernOpenAccess:     leftToDoctor,
		wire.ConcernCertificate:    leftToDoctor,
		wire.ConcernSetting:        leftToDoctor,
		wire.ConcernCopy:           leftToDoctor,
		wire.ConcernTwin:           leftToDoctor,
		wire.ConcernDeletionsWait:  leftToDoctor,
		wire.ConcernHold:           leftToDoctor,
		wire.ConcernMirrorPaused:   leftToDoctor,
		wire.ConcernMirrorProblem:  leftToDoctor,
	}
	for _, kind := range wire.ConcernKinds() {
		want, known := results[kind]
		if !known {
			t.Errorf("kind %q is new: decide in concernFinding whether to explain it, and add it here", kind)
			continue
		}
		c := wire.NewConcern(kind, "a problem")
		c.Advice = "act now"
		b := Broker{ClusterBroker: wire.ClusterBroker{Broker: wire.Broker{ID: 3}, Concerns: wire.Concerns{c}}}
		t.Run(string(kind), func(t *testing.T) { wantDiagnosis(t, b.Diagnose(), want.state, want.says) })
	}
}

func TestUnknownTroubleGetsNoRemedy(t *testing.T) {
	b := Broker{ClusterBroker: wire.ClusterBroker{Concerns: wire.ClassifySentences([]string{"the fan has stopped"}, nil)}}
	d := b.Diagnose()
	if d.State != wire.StateProblem || len(d.Findings) != 1 || d.Findings[0].Advice != "" || d.Findings[0].Command != "" {
		t.Errorf("diagnosis = %+v, want one problem without advice and command", d)
	}
}

func TestWaitingReplayIsNotMendedByRetention(t *testing.T) {
	replay := wire.NewConcern(wire.ConcernReplayWaits, "the replay waits")
	replay.Subject = "/data"
	replay.Advice = "delete topics"
	b := Broker{Report: &wire.BrokerReport{Disks: []wire.Disk{{Path: "/data", Total: 100, Free: 1, Logs: 99}}}}
	b.Concerns = wire.Concerns{replay}
	p := tieredPartition(wire.TierStatus{})
	p.States[0].Disk = wire.DiskFull
	p.Brokers[0].Concerns = b.Concerns
	for _, d := range []wire.Diagnosis{b.Diagnose(), p.Diagnose()} {
		if said := fmt.Sprint(d); strings.Contains(said, "retention") || !strings.Contains(said, "Delete topics.") {
			t.Errorf("diagnosis = %s, want the advice to delete topics, and none about retention", said)
		}
	}
}
