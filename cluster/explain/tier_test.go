package explain

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func tieredPartition(s wire.TierStatus) *Partition {
	one := []wire.BrokerID{1}
	return &Partition{
		Partition: wire.Partition{Leader: 1, Replicas: one, ISR: one}, Topic: "orders", Tiered: true,
		Brokers: []wire.ClusterBroker{{Broker: wire.Broker{ID: 1}}}, States: []wire.ReplicaState{{Broker: 1, Directory: "/data", Tier: &s}},
	}
}

func wantDiagnosis(t *testing.T, d wire.Diagnosis, state wire.ExplainedState, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if d.State != state || !strings.Contains(fmt.Sprint(d), text) {
			t.Errorf("diagnosis = %v, want the state %s and %q", d, state, text)
		}
	}
}

func TestDiagnosisSaysWhyUploadStandsStill(t *testing.T) {
	check := func(s wire.TierStatus, state wire.ExplainedState, texts ...string) {
		t.Helper()
		wantDiagnosis(t, tieredPartition(s).Diagnose(), state, texts...)
	}
	check(wire.TierStatus{PendingBytes: 5}, wire.StateFine, "is in sync. []")
	check(wire.TierStatus{Stall: wire.TierStore, End: 1200, Lag: time.Hour, Problem: "it is full"}, wire.StateWarning,
		"its upload stands still", "offset 1,200", "60 minutes behind", "it is full", "troupe doctor")
	check(wire.TierStatus{Stall: wire.TierTransaction, Lag: time.Hour}, wire.StateWarning, "abort the transaction")
	check(wire.TierStatus{Stall: wire.TierTransaction, Lag: time.Second}, wire.StateFine, "A transaction is open")
	check(wire.TierStatus{Stall: wire.TierController, Lag: time.Minute}, wire.StateWarning, "voters")
	check(wire.TierStatus{Stall: wire.TierLog, Problem: "EIO"}, wire.StateWarning, "Check the disk of broker 1")
	check(wire.TierStatus{Stall: wire.TierCopyDisabled}, wire.StateFine, "is fine", "remote.log.copy.disable=false")
	check(wire.TierStatus{Stall: wire.TierThrottled}, wire.StateFine, "copy.max.bytes.per.second --broker 1")
	check(wire.TierStatus{LocalStart: 70, FetchProblem: "wrong checksum"}, wire.StateWarning, "below offset 70", "wrong checksum")
}

func TestDoubtedPartitionIsOfflineBecauseOfStore(t *testing.T) {
	p := tieredPartition(wire.TierStatus{Stall: wire.TierStore, Problem: "no route"})
	p.Doubted = true
	wantDiagnosis(t, p.Diagnose(), wire.StateProblem, "Clients cannot use orders/0", "was recovered", "no route")
}

func TestAdviceForFullDiskNamesLocalRetentionAndStalledUpload(t *testing.T) {
	p := tieredPartition(wire.TierStatus{Stall: wire.TierStore})
	p.States[0].Disk = wire.DiskFull
	wantDiagnosis(t, p.Diagnose(), wire.StateWarning, "producers have to wait", "local.retention.ms", "not uploaded")

	b := Broker{Tiered: true, Report: &wire.BrokerReport{Disks: []wire.Disk{{Total: 100, Free: 1, Logs: 99}}}}
	b.Standing = wire.BrokerOnline
	b.Concerns = wire.Concerns{{Kind: wire.ConcernTier, Problem: "no upload", Mend: "troupe explain"}}
	wantDiagnosis(t, b.Diagnose(), wire.StateWarning, "local.retention.ms", "no upload.", "troupe explain")
}

func TestConsumerIsNotBlamedForFailedDownloads(t *testing.T) {
	for localStart, want := range map[wire.Offset]wire.LagCause{1000: wire.LagStalled, 1001: wire.LagStore} {
		p := at(0, "a", 500, time.Hour, time.Hour)
		Measure(&p, &wire.AppendTime{HighWatermark: 1500, Tier: &wire.TierStatus{LocalStart: localStart, FetchProblem: "down"}})
		g := Group{
			GroupDescription: &wire.GroupDescription{State: wire.GroupStable, Members: members("a")},
			Partitions:       []wire.PartitionProgress{p}, Now: now,
		}
		if d := g.Diagnose(); g.Partitions[0].Cause != want || d.State != wire.StateProblem {
			t.Errorf("cause at offset 1000 with local start %d = %q (%v), want the problem %q", localStart, g.Partitions[0].Cause, d, want)
		}
	}
}

func TestYoungLocalRecordsDoNotHideLagInStore(t *testing.T) {
	p := at(0, "a", 0, 0, 0)
	Measure(&p, &wire.AppendTime{HighWatermark: 9000, Appended: now, Age: time.Second, Tier: &wire.TierStatus{LocalStart: 8000}})
	if p.Lag != 8000 || p.Behind != -1 {
		t.Errorf("lag = %d records and %v, want 8000 records of unknown age", p.Lag, p.Behind)
	}
}
