package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Diagnose sets the cause of the lag in each partition, and explains the lag of the whole group. Partitions that have the
// same cause share a finding. But some causes concern a single member or partition, and get a finding for each. For example,
// two clients that hang get two findings.
func (g *Group) Diagnose() wire.Diagnosis {
	type blamed struct {
		cause  wire.LagCause
		member wire.MemberID
		place  wire.TopicNamePartition // only for causes that get a finding for each partition
	}
	g.findCauses()
	behind := make(map[blamed][]*wire.PartitionProgress)
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if p.Cause == wire.NoLag {
			continue
		}
		key := blamed{cause: p.Cause}
		switch p.Cause { //nolint:exhaustive // the other causes concern the whole group
		case wire.LagStalled, wire.LagMemberAway, wire.LagNeverCommitted, wire.LagNotYetCommitted:
			key.member = p.Member
		case wire.LagUnavailable, wire.LagBusyPartition:
			key.place = wire.TopicNamePartition{Topic: p.Topic, Partition: p.Partition}
		}
		behind[key] = append(behind[key], p)
	}
	var all [][]*wire.PartitionProgress
	for _, partitions := range behind {
		slices.SortStableFunc(partitions, func(a, b *wire.PartitionProgress) int { return cmp.Compare(b.Lag, a.Lag) })
		all = append(all, partitions)
	}
	slices.SortFunc(all, func(a, b []*wire.PartitionProgress) int {
		return cmp.Or(cmp.Compare(severity[b[0].Cause], severity[a[0].Cause]), cmp.Compare(lagOf(b), lagOf(a)),
			strings.Compare(a[0].Topic, b[0].Topic), cmp.Compare(a[0].Partition, b[0].Partition))
	})
	d := wire.Diagnosis{State: wire.StateFine}
	if g.State == wire.GroupNotReady {
		d.State, d.Findings = wire.StateProblem, append(d.Findings, g.notReady())
	}
	for _, partitions := range all {
		if severity[partitions[0].Cause] > 1 {
			d.State = wire.StateProblem
		} else if severity[partitions[0].Cause] == 1 && d.State == wire.StateFine {
			d.State = wire.StateWarning
		}
		if len(d.Findings) == wire.MaxFindings {
			d.More++
			continue
		}
		d.Findings = append(d.Findings, g.finding(partitions))
	}
	uncounted := Uncounted(g.Partitions)
	d.Summary = strings.TrimSpace(g.summary(len(all) > 0, uncounted != "") + " " + uncounted)
	return d
}

// severity says how bad a cause is: 2 is a problem, 1 is a warning, and 0 is harmless.
var severity = map[wire.LagCause]int{
	wire.LagUnavailable: 2, wire.LagNoMember: 2, wire.LagMemberAway: 2, wire.LagStalled: 2, wire.LagNotAssigned: 2, wire.LagOpenTransaction: 2,
	wire.LagStore:       2,
	wire.LagRebalancing: 1, wire.LagBusyPartition: 1, wire.LagSlow: 1, wire.LagCatchingUp: 1, wire.LagNeverCommitted: 1, wire.LagNotYetCommitted: 1,
	wire.LagRareCommits: 0,
}

func lagOf(partitions []*wire.PartitionProgress) (lag int64) {
	for _, p := range partitions {
		lag += max(p.Lag, 0)
	}
	return lag
}

func (g *Group) summary(behind, uncounted bool) string {
	var lag int64
	var oldest time.Duration
	for i := range g.Partitions {
		lag += max(g.Partitions[i].Lag, 0)
		oldest = max(oldest, g.Partitions[i].Behind)
	}
	name := "Group " + shown(string(g.Group))
	switch {
	case len(g.Partitions) == 0 && len(g.Members) == 0:
		return name + " has no members and no committed offsets."
	case lag == 0 && behind:
		return name + " needs attention."
	case lag == 0 && uncounted && len(g.Members) == 0:
		return name + " has no members, and no known lag."
	case lag == 0 && uncounted:
		return name + " has no known lag."
	case lag == 0 && len(g.Members) == 0:
		return name + " has no members, and has read all records."
	case lag == 0:
		return name + " has read all records."
	case !behind:
		return fmt.Sprintf("%s keeps up: it is only %s behind.", name, count(lag, "record"))
	}
	text := fmt.Sprintf("%s is behind by %s%s.", name, count(lag, "record"), g.trend())
	if oldest > 0 {
		text += fmt.Sprintf(" The oldest record has waited for %s.", long(oldest))
	}
	return text
}

// trend returns the end of a sentence that says how the lag of the group develops, or "" if that is unknown.
func (g *Group) trend() string {
	trend := ""
	for i := range g.Partitions {
		switch g.Partitions[i].Cause {
		case wire.LagSlow, wire.LagBusyPartition:
			return ", and falls further behind"
		case wire.LagCatchingUp:
			trend = ", and catches up"
		case wire.NoLag, wire.LagRareCommits:
		default: // the other causes do not show whether the lag grows
			return ""
		}
	}
	return trend
}

// finding explains the lag of partitions that have the same cause.
func (g *Group) finding(partitions []*wire.PartitionProgress) wire.Finding {
	p, owner := partitions[0], g.member[partitions[0].Member]
	group := ShellWord(string(g.Group))
	var f wire.Finding
	if counted := slices.DeleteFunc(slices.Clone(partitions), IsUncounted); len(counted) > 0 {
		f.Chain = []string{waiting(counted)}
	}
	if len(partitions) == 1 {
		f.Topic, f.Partition = p.Topic, p.Partition
	}
	because := func(format string, args ...any) { f.Chain = append(f.Chain, fmt.Sprintf(format, args...)) }
	switch p.Cause {
	case wire.LagUnavailable:
		g.explainUnavailable(&f, p)
	case wire.LagNoMember:
		because("No consumer of the group is running.")
		if last := g.lastDeparture(); last != "" {
			because("%s", last)
		}
		f.Advice = "Start the consumers again. If the group is no longer needed, delete it: troupe group delete " + group + "."
		f.Command = "troupe group history " + group
	case wire.LagMemberAway:
		if owner.Epoch == wire.StaticMemberPauses {
			because("The static member %s has stopped. It keeps its partitions until its session expires.", shown(owner.Instance))
		} else {
			because("The owner, %s, sends no heartbeats. It may have stopped, but keeps its partitions "+
				"until its session expires.", clientOf(owner))
		}
		f.Advice = "Start this member again, or remove it, so that the others take over."
		f.Command = fmt.Sprintf("troupe group remove-member %s --instance %s", group, ShellWord(owner.Instance))
		if owner.Instance == "" {
			f.Advice = "Wait, or remove this member, so that the others take over now."
			f.Command = fmt.Sprintf("troupe group remove-member %s --member %s", group, ShellWord(string(owner.Member)))
		}
	case wire.LagRebalancing:
		because("The group is distributing its partitions. No member reads them meanwhile.")
		if slow := g.slowToRevoke(); slow != nil {
			because("The group waits until %s gives up partitions for another member.", clientOf(slow))
		}
		f.Advice = "Wait. If this lasts or happens often, the history shows which member the group waits for."
		f.Command = "troupe group history " + group
	case wire.LagNotAssigned:
		because("No member of the group has subscribed to %s.", shown(p.Topic))
		f.Advice = "Check the subscriptions of the consumers. If the group no longer reads this topic, the lag has no meaning."
		f.Command = "troupe group describe " + group + " --members"
	case wire.LagStore:
		because("The next records are only in the store of tiered topics, and a download of the leader has just failed.")
		f.Advice = "The consumers retry by themselves. See why the download has failed:"
		f.Command = fmt.Sprintf("troupe explain partition %s %d", ShellWord(p.Topic), p.Partition)
	case wire.LagOpenTransaction:
		because("An open transaction begins at offset %s. Consumers with isolation.level=read_committed wait for its end.",
			grouped(int64(p.Stable)))
		f.Advice = "Look for the producer of the transaction. If this producer no longer runs, abort the transaction."
		f.Command = "troupe topic describe " + ShellWord(p.Topic)
	default:
		g.explainReading(&f, partitions, because)
	}
	return f
}

// explainUnavailable explains why the group cannot read a partition.
func (g *Group) explainUnavailable(f *wire.Finding, p *wire.PartitionProgress) {
	name := partitionName(p.Topic, p.Partition)
	if g.Partition != nil {
		if why := g.Partition(p.Topic, p.Partition); len(why.Findings) > 0 {
			f.Chain = append([]string{"The group cannot read " + name + "."}, why.Findings[0].Chain...)
			f.Advice, f.Command = why.Findings[0].Advice, why.Findings[0].Command
			return
		}
	}
	f.Chain = []string{fmt.Sprintf("The group cannot read %s: %s.", name, cmp.Or(wire.Sentence(p.Err), p.Err.Error()))}
	f.Command = fmt.Sprintf("troupe explain partition %s %d", ShellWord(p.Topic), p.Partition)
}

// explainReading explains why partitions that have an owner are behind.
func (g *Group) explainReading(f *wire.Finding, partitions []*wire.PartitionProgress, because func(string, ...any)) {
	p, owner := partitions[0], g.member[partitions[0].Member]
	group := ShellWord(string(g.Group))
	switch p.Cause { //nolint:exhaustive // finding explains the other causes
	case wire.LagStalled:
		because("The owner is %s. It has committed nothing there for %s, but still sends heartbeats.", clientOf(owner), long(g.silence(partitions)))
		because("So this client hangs, or works that long on one batch of records.")
		f.Advice = "Look at this process, for example at its log or a thread dump. If the process hangs, restart it."
		if len(g.Members) > 1 {
			f.Advice = strings.TrimSuffix(f.Advice, ".") + ": the other members then take over its partitions."
		}
		f.Command = "troupe group describe " + group + " --members"
	case wire.LagNeverCommitted:
		f.Chain = []string{
			fmt.Sprintf("The group has never committed an offset for %s, although records arrive.", places(partitions)),
			fmt.Sprintf("The owner is %s. It does not commit, or still works on its first records.", clientOf(owner)),
		}
		f.Advice = "If this lasts, check that the client commits offsets: with enable.auto.commit=true, or in its code."
		f.Command = "troupe group describe " + group
	case wire.LagRareCommits:
		because("The group had read everything when it last committed. "+
			"It commits only every %s, so it has probably read these records, too.", long(p.Pace.Interval()))
		f.Advice = "Commit more often, for example with a shorter auto.commit.interval.ms. " +
			"Then consumers also read fewer records a second time after a restart."
	case wire.LagNotYetCommitted:
		if silence := g.silence(partitions); g.hadReadAll(partitions, longBatch) {
			because("The group had read everything at its last commit, %s ago. Now %s works on the new records, or hangs.", long(silence), clientOf(owner))
		} else {
			because("The owner, %s, has only begun to read, or works on a large batch of records. So its speed is not known yet.", clientOf(owner))
		}
		f.Advice = "Wait a moment. If the client commits nothing for a few minutes, look at its process."
		f.Command = "troupe group describe " + group + " --members"
	case wire.LagBusyPartition:
		because("%s arrive in this partition, many more than in the other partitions of %s. The owner, %s, reads %s.",
			perSecond(p.Arrives), shown(p.Topic), clientOf(owner), perSecond(p.Reads))
		because("Only one member can read a partition, so more members do not help.")
		f.Advice = "Look for a key that most records have, and give these records different keys. Or make the processing of a record faster."
		f.Command = fmt.Sprintf("troupe consume %s --partition %d", ShellWord(p.Topic), p.Partition)
	case wire.LagSlow:
		g.explainSlow(f, partitions, because)
	case wire.LagCatchingUp:
		rate, arrives := rates(partitions)
		because("The group reads %s, and %s arrive.", perSecond(rate), perSecond(arrives))
		if rate > arrives { // the group may read less than arrives if a member has not begun to read some partitions
			about := "about"
			if slices.ContainsFunc(partitions, IsUncounted) {
				about = "no less than"
			}
			because("It will have caught up in %s %s.", about, long(time.Duration(float64(lagOf(partitions))/(rate-arrives)*float64(time.Second))))
		}
		f.Advice = "Wait."
	}
}

// rates returns how many records per second the group reads from partitions, and how many arrive there.
func rates(partitions []*wire.PartitionProgress) (reads, arrives float64) {
	for _, p := range partitions {
		reads, arrives = reads+p.Reads, arrives+max(p.Arrives, 0)
	}
	return reads, arrives
}

// partitionsOf returns how many partitions of a topic the group reads.
func (g *Group) partitionsOf(topic string) (n int) {
	for i := range g.Partitions {
		if g.Partitions[i].Topic == topic {
			n++
		}
	}
	return n
}

func (g *Group) notReady() wire.Finding {
	return wire.Finding{
		Chain: []string{
			"The Kafka Streams application cannot begin: the group is not ready.",
			"A topic that the application reads is missing, or topics that it joins have different numbers of partitions.",
		},
		Advice: "The log of the application names the topic. If this topic is missing, create it. " +
			"Otherwise, create it again with the right number of partitions.",
		Command: "troupe topic list",
	}
}

// lastDeparture returns a sentence that says why the group lost its last member, or "" if that is unknown.
func (g *Group) lastDeparture() string {
	if len(g.Rebalances) == 0 {
		return ""
	}
	last := &g.Rebalances[0]
	why, ago := "", long(g.Now.Sub(last.Began))
	switch last.Trigger {
	case wire.MemberLeft:
		why = "left the group, for example because it was stopped"
	case wire.MemberExpired:
		why = "stopped sending heartbeats: it crashed, hung, or lost its network"
	case wire.MemberTooSlow:
		why = "took longer than max.poll.interval.ms to process its records"
	default:
		return ""
	}
	return fmt.Sprintf("%s ago, the last member (%s) %s.", ago, shown(string(last.Cause)), why)
}

// slowToRevoke returns a member that still owns a partition outside its target assignment, or nil.
func (g *Group) slowToRevoke() *wire.DescribedMember {
	if g.Type == wire.ClassicGroup {
		return nil // members of classic groups have no target assignment
	}
	for i := range g.Members {
		m := &g.Members[i]
		for _, t := range m.Assigned {
			at := slices.IndexFunc(m.Target, func(target wire.NamedPartitions) bool { return target.Topic == t.Topic })
			if at < 0 || slices.ContainsFunc(t.Partitions, func(p int32) bool { return !slices.Contains(m.Target[at].Partitions, p) }) {
				return m
			}
		}
	}
	return nil
}

// waiting returns a sentence with the number of records that the group has not read, and their partitions.
func waiting(partitions []*wire.PartitionProgress) string {
	verb := "wait"
	if lagOf(partitions) == 1 {
		verb = "waits"
	}
	return fmt.Sprintf("%s %s in %s.", count(lagOf(partitions), "record"), verb, places(partitions))
}

func places(partitions []*wire.PartitionProgress) string {
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = partitionName(p.Topic, p.Partition)
	}
	return list(names)
}

// clientOf returns the client id of a member and its host, for a sentence. Without a client id, it returns the member id.
func clientOf(m *wire.DescribedMember) string {
	name := "member " + shown(string(m.Member))
	if m.ClientID != "" {
		name = "client " + shown(m.ClientID)
	}
	if host := strings.TrimPrefix(m.ClientHost, "/"); host != "" {
		name += " at " + shown(host)
	}
	return name
}
