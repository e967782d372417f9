package metadata

import (
	"cmp"
	"iter"

	"github.com/troupe-mq/troupe/wire"
)

// A replica is complete if it has all committed records. In two cases the controller knows no complete replica that it could
// elect. It then elects the replica with the most complete log:
//
//   - The cluster was recovered. Then the metadata does not say which replicas are complete. The election waits for reports
//     from all replicas, until the controller's command ElectReported ends the wait for unavailable ones.
//   - No complete replica is available, and the topic allows unclean elections. The election waits only for reports from
//     available replicas, since it should be fast.
//
// Each broker reports the log ends of its replicas. The most complete log is the one whose last batch has the highest leader
// epoch. If several logs have this epoch, it is the one with the highest log end offset. Records that the new leader lacks are
// lost, and the election is marked as unclean. The elections of elect_compared.go use the same reports.

// compareLogs returns a positive number if this report describes a more complete log than the other one.
func (r ReplicaReport) compareLogs(other ReplicaReport) int {
	return cmp.Or(cmp.Compare(r.LastEpoch, other.LastEpoch), cmp.Compare(r.End, other.End), cmp.Compare(other.LostBelow, r.LostBelow))
}

// report is a ReplicaReport with the broker that has the replica.
type report struct {
	ReplicaReport
	broker wire.BrokerID
}

func (rep report) position() position[report] {
	return func(other report) int {
		return cmp.Or(other.compare(rep.PartitionRef), cmp.Compare(other.broker, rep.broker))
	}
}

func (rep *report) fields(f *codec) {
	number(f, &rep.broker)
	f.structure(rep.ReplicaReport.fields)
}

// awaitsReports returns true if the election of a partition waits until the replicas have
// reported their log ends.
func (img *Image) awaitsReports(ref PartitionRef) bool {
	t := img.topic(ref.Topic)
	if t == nil {
		return false
	}
	p, _ := t.partition(ref.Partition)
	return p.awaiting
}

// awaitsReportOf returns true if a partition still waits for the given broker to report the log end of its replica.
func (img *Image) awaitsReportOf(id wire.TopicID, number int32, of wire.BrokerID) bool {
	_, p, _ := img.partition(id, number)
	if !p.awaiting || p.member(of) == 0 {
		return false
	}
	_, known := img.reports.find(report{ReplicaReport{PartitionRef: p.ref()}, of}.position())
	return !known
}

// AwaitingReportOf yields the partitions that wait for the report of a broker.
func (img *Image) AwaitingReportOf(of wire.BrokerID) iter.Seq[wire.TopicPartition] {
	return func(yield func(wire.TopicPartition) bool) {
		for tp := range img.Leaderless() {
			if img.awaitsReportOf(tp.Topic, tp.Partition, of) && !yield(tp) {
				return
			}
		}
	}
}

func (img *Image) reportOf(p *partition, replica int) (ReplicaReport, bool) {
	rep, known := img.reports.find(report{ReplicaReport{PartitionRef: p.ref()}, p.replicas[replica]}.position())
	return rep.ReplicaReport, known
}

// mostComplete returns the most complete replica. It returns noLeader if that replica cannot lead now, or if a report
// is still missing. If an operator has requested the election, mostComplete ignores missing reports. Without any report, it
// then returns the first usable replica.
func (r *rules) mostComplete(p *partition) int8 {
	best, farthest, waitsFor := noLeader, ReplicaReport{}, r.waitsFor
	if r.unclean && p.isr|p.elr|p.lastKnownELR != 0 { // the cluster was not recovered: a recovery empties these sets
		waitsFor = max(waitsFor, usableReplicas)
	}
	for i := range p.replicas {
		canLead := r.availability(p, i) >= silent
		if !canLead && waitsFor != allReplicas {
			continue
		}
		rep, known := r.reports(p, i)
		switch {
		case !known && waitsFor != noReplicas:
			return noLeader
		case !known:
		case best == noLeader || rep.compareLogs(farthest) > 0:
			best, farthest = int8(i), rep
		}
	}
	switch {
	case best != noLeader && r.availability(p, int(best)) == usable:
		return best
	case best == noLeader && waitsFor == noReplicas:
		return r.firstUsable(p, p.all())
	}
	return noLeader
}

// ReportReplicas reports the log ends of a broker's replicas, for partitions that wait for them. The reply is an
// error or nil.
type ReportReplicas struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Replicas    []ReportedReplica
}

// ReportedReplica is the log end of one replica.
type ReportedReplica struct {
	Topic     wire.TopicID
	Partition int32
	LastEpoch wire.LeaderEpoch // leader epoch of the last batch; NoEpoch if the log is empty
	End       wire.Offset      // log end offset
	LostBelow wire.Offset      // log start offset if the disk has lost the records before it; otherwise 0
}

// Decide implements Command.
func (c ReportReplicas) Decide(img *Image, env Env) Decision {
	env = env.sentBy(c.Broker)
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil {
		return refused(err)
	}
	rec := &ReplicasReported{Broker: b.ID, Epoch: b.Epoch}
	var changes []PartitionChange
	seen := make(map[PartitionRef]bool, len(c.Replicas))
	for _, m := range c.Replicas {
		t, p, _ := img.partition(m.Topic, m.Partition)
		if !p.awaiting || p.member(b.ID) == 0 || seen[p.ref()] {
			continue
		}
		seen[p.ref()] = true
		newest := ReplicaReport{PartitionRef: p.ref(), LastEpoch: m.LastEpoch, End: m.End, LostBelow: m.LostBelow}
		rec.Reports = append(rec.Reports, newest)
		r := img.rulesOf(t, env, img.availability)
		r.reports = func(p *partition, replica int) (ReplicaReport, bool) {
			if p.replicas[replica] == b.ID {
				return newest, true
			}
			return img.reportOf(p, replica)
		}
		if change := r.next(&p); p.leader != noLeader {
			changes = append(changes, change)
		}
	}
	if len(rec.Reports) == 0 {
		return Decision{}
	}
	return Decision{Records: append([]Record{rec}, partitionsChanged(changes)...)}
}

func (r *ReplicasReported) apply(d *draft) error {
	if _, err := d.registered(r.Broker, r.Epoch); err != nil {
		return err
	}
	for _, rep := range r.Reports {
		if !d.awaitsReports(rep.PartitionRef) {
			return mismatch("partition %d of topic %d does not wait for reports", rep.Partition, rep.Topic)
		}
		one := report{rep, r.Broker}
		d.reports = d.reports.with(one, one.position())
	}
	return nil
}

// dropReports removes the reports for which drop returns true.
func (d *draft) dropReports(drop func(report) bool) {
	if d.reports.len() == 0 {
		return
	}
	var kept []report
	for rep := range d.reports.all() {
		if !drop(rep) {
			kept = append(kept, rep)
		}
	}
	if len(kept) < d.reports.len() {
		d.reports = sortedFrom(kept)
	}
}
