package node_test

import (
	"bytes"
	"flag"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire/slow"
)

var thorough = flag.Bool("thorough", false, "damage every kind of file in every way, not only some of them")

// fileKind is a kind of file or directory in a data directory.
type fileKind struct {
	name    string
	pattern string // for path.Match; a directory ends with a slash
	pick    func(sorted []string) string
}

func oldest(sorted []string) string { return sorted[0] }
func middle(sorted []string) string { return sorted[len(sorted)/2] }
func newest(sorted []string) string { return sorted[len(sorted)-1] }

// fileKinds has everything that a healthy broker keeps in its data directory. The files of the topic "orders" stand for
// those of all partitions.
var fileKinds = slices.Concat(
	[]fileKind{
		{"data-directory", "", oldest},
		{"metadata-directory", "__cluster_metadata/", oldest},
		{"partition-directory", "orders-0/", oldest},
		{"compacted-directory", "prices-0/", oldest},
		{"offsets-directory", "__consumer_offsets-0/", oldest},
		{"transactions-directory", "__transaction_state-0/", oldest},
		{"oldest-compacted.log", "prices-0/*.log", oldest},
		{"offsets.log", "__consumer_offsets-0/*.log", newest},
		{"transactions.log", "__transaction_state-0/*.log", newest},
		{"oldest.wal", "__cluster_metadata/*.wal", oldest},
		{"newest.wal", "__cluster_metadata/*.wal", newest},
		{"oldest-metadata.snapshot", "__cluster_metadata/*.snapshot", oldest},
		{"newest-metadata.snapshot", "__cluster_metadata/*.snapshot", newest},
	},
	singleFiles("",
		".lock", ".probe", "meta.json", "peers.json", "starts.json", "directories.json", "metadata-positions",
		"journal", "journal-checkpoint", ".serial", ".busy", "boot-checkpoint", "recovery-point-offset-checkpoint",
		"log-start-offset-checkpoint", "replication-offset-checkpoint", "cleaner-offset-checkpoint",
	),
	singleFiles("orders-0/", "partition.metadata", "leader-epoch-checkpoint", "leader-epoch-checksum"),
	singleFiles("prices-0/", "compaction-checkpoint"),
	segmentFiles(".log", ".index", ".timeindex", ".appended", ".txnindex", ".timeindex.sum", ".txnindex.sum", ".snapshot"),
)

func singleFiles(dir string, names ...string) (kinds []fileKind) {
	for _, name := range names {
		kinds = append(kinds, fileKind{name, dir + name, oldest})
	}
	return kinds
}

func segmentFiles(suffixes ...string) (kinds []fileKind) {
	for _, s := range suffixes {
		pattern := "orders-0/*" + s
		kinds = append(kinds, fileKind{"oldest" + s, pattern, oldest}, fileKind{"middle" + s, pattern, middle}, fileKind{"newest" + s, pattern, newest})
	}
	return kinds
}

func (k fileKind) matches(name string) bool {
	matches, _ := path.Match(k.pattern, name) // the patterns are valid
	return matches
}

// find returns the path of the file of this kind.
func (k fileKind) find(t *testing.T, files diskCopy) string {
	t.Helper()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool { return !k.matches(name) })
	if len(names) == 0 {
		t.Fatalf("the data directory has no %s, want one of each kind in fileKinds", k.pattern)
	}
	return k.pick(names)
}

// diskCopy is a copy of a data directory that the test can damage.
type diskCopy virtual.Files

// diskHistory has the states of one broker's data directory.
type diskHistory struct {
	stopped diskCopy   // before the broker's last process started
	running []diskCopy // while that process ran, oldest first
	last    diskCopy   // after that process has stopped
}

// fileDamage changes a file, or a directory with all its files, in a copy of h.last.
type fileDamage struct {
	name  string
	apply func(files diskCopy, name string, h diskHistory)
}

var fileDamages = []fileDamage{
	{"deleted", func(files diskCopy, name string, _ diskHistory) { files.remove(name) }},
	{"emptied", func(files diskCopy, name string, _ diskHistory) {
		files.remove(name)
		files[name] = nil
	}},
	{"halved", eachFile(func(b []byte) []byte { return b[:len(b)/2] })},
	{"flipped-in-middle", eachFile(func(b []byte) []byte { return flipBit(b, len(b)/2) })},
	{"flipped-at-end", eachFile(func(b []byte) []byte { return flipBit(b, len(b)-2) })},
	{"raised-offset", eachFile(raiseOffset)},
	{"flipped-in-frame", func(files diskCopy, name string, _ diskHistory) {
		if name == journal.RingFile {
			files[name] = flipBit(files[name], 2*journal.BlockBytes)
		}
	}},
	{"older-stopped", func(files diskCopy, name string, h diskHistory) { files.revert(name, h.stopped) }},
	{"older-running", func(files diskCopy, name string, h diskHistory) { files.revert(name, h.running...) }},
}

func eachFile(change func([]byte) []byte) func(diskCopy, string, diskHistory) {
	return func(files diskCopy, name string, _ diskHistory) {
		for name, content := range files.below(name) {
			if len(content) > 1 {
				files[name] = change(content)
			}
		}
	}
}

// flipBit returns a copy of b in which the lowest bit of b[at] that is 0 is 1. If there is none, the lowest bit is 0.
func flipBit(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= max(^b[at]&(b[at]+1), 1)
	return b
}

// raiseOffset sets a bit in the first digit of the offset of orders, if b is a checkpoint.
func raiseOffset(b []byte) []byte {
	const entry = "\norders 0 "
	if at := bytes.Index(b, []byte(entry)); at >= 0 {
		return flipBit(b, at+len(entry))
	}
	return b
}

// below returns a file, or a directory with everything in it.
func (d diskCopy) below(name string) diskCopy {
	found := maps.Clone(d)
	maps.DeleteFunc(found, func(other string, _ []byte) bool {
		return other != name && (!virtual.IsDirectory(name) || !strings.HasPrefix(other, name))
	})
	return found
}

func (d diskCopy) remove(name string) {
	for name := range d.below(name) {
		delete(d, name)
	}
}

// revert replaces a file or directory by its version in the first of the copies that has another version.
func (d diskCopy) revert(name string, copies ...diskCopy) {
	for _, c := range copies {
		if older := c.below(name); len(older) > 0 && !older.equal(d.below(name)) {
			d.remove(name)
			maps.Copy(d, older)
			return
		}
	}
}

func (d diskCopy) equal(other diskCopy) bool { return maps.EqualFunc(d, other, bytes.Equal) }

// damaged returns h.last with a damage. The result is false if the damage changes nothing, as when an empty file is halved.
func (h diskHistory) damaged(t *testing.T, kind fileKind, damage fileDamage) (diskCopy, bool) {
	t.Helper()
	files := maps.Clone(h.last)
	damage.apply(files, kind.find(t, files), h)
	return files, !files.equal(h.last)
}

func (h diskHistory) suffers(t *testing.T, kind fileKind, damage fileDamage) bool {
	t.Helper()
	_, changed := h.damaged(t, kind, damage)
	return changed
}

// outage says which brokers are stopped while the disk of broker 1 is damaged. Broker 1 always starts first.
type outage struct {
	name string
	all  bool
	stop func(*virtual.Cluster)
}

var outages = []outage{
	{"others-run", false, func(c *virtual.Cluster) { c.Brokers[0].Stop() }},
	{"all-restart", true, (*virtual.Cluster).StopAtOnce}, // broker 1 stays the leader, and all replicas stay in sync
	{"stopped-last", true, func(c *virtual.Cluster) { // broker 1 stays the leader, and the others leave the ISR
		for _, b := range slices.Backward(c.Brokers) {
			b.Stop()
		}
	}},
}

// powerCutOutages leave records that are only in the journal of broker 1.
var powerCutOutages = []outage{
	{"power-cut", false, func(c *virtual.Cluster) { cutPowerOf(c, c.Brokers[:1]) }},
	{"power-cut-of-all", true, func(c *virtual.Cluster) { cutPowerOf(c, c.Brokers) }},
}

func cutPowerOf(c *virtual.Cluster, brokers []*virtual.Broker) {
	for _, b := range brokers {
		b.CutPower(rand.New(rand.NewPCG(1, 0)))
	}
	if !needsReplay(brokers[0], virtual.Data) {
		c.T.Fatal("no record is only in the journal after the power cut, want some")
	}
}

// replayedKinds are the kinds of files that the replay of a journal uses.
var replayedKinds = []string{
	"journal", "journal-checkpoint", ".serial", "meta.json", "recovery-point-offset-checkpoint", "partition-directory", "partition.metadata", "offsets.log",
}

// usualRows are the rows that run without the flag -thorough.
var usualRows = []string{
	"oldest.log/deleted/others-run",
	"partition-directory/deleted/stopped-last",
	"data-directory/older-stopped/all-restart",
	"data-directory/older-stopped/others-run",
	"data-directory/older-running/stopped-last",
	"data-directory/older-running/others-run",
	"journal/flipped-in-frame/power-cut-of-all",
	"journal-checkpoint/older-running/power-cut",
	"newest.wal/deleted/all-restart",
	"middle.txnindex/emptied/others-run",
	"middle.txnindex/halved/others-run",
}

// Each row damages one kind of file on the founder of a cluster of three brokers, which then leads if it may. Readers must get
// exactly the committed records, and new records must get new offsets. The broker must heal by itself, or refuse to start
// with an error that names the remedy. To run one row:
//
//	go test ./cmd/node -thorough -run 'OneDamagedDisk/oldest.log/deleted/others-run'
func TestOneDamagedDiskNeverOverrulesIntactReplicas(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	base := newShopFixture(t)
	var sample, cut diskHistory
	base.run(t, func(s *shop) { sample = s.workUntil(outages[0]) })
	base.run(t, func(s *shop) { cut = s.workUntil(powerCutOutages[0]) })
	if t.Failed() {
		return
	}
	expectKnownKinds(t, sample.last)
	expectKnownKinds(t, newestOf(sample.running))
	unseen := slices.Clone(usualRows)
	for _, kind := range fileKinds {
		for _, damage := range fileDamages {
			var possible []outage
			if kind.name != journal.RingFile && sample.suffers(t, kind, damage) { // a clean stop removes the ring
				possible = outages
			}
			if slices.Contains(replayedKinds, kind.name) && cut.suffers(t, kind, damage) {
				possible = slices.Concat(possible, powerCutOutages)
			}
			for _, o := range possible {
				row := path.Join(kind.name, damage.name, o.name)
				unseen = slices.DeleteFunc(unseen, func(usual string) bool { return usual == row })
				if *thorough || slices.Contains(usualRows, row) {
					t.Run(row, func(t *testing.T) {
						t.Parallel()
						base.run(t, func(s *shop) { s.survive(kind, damage, o) })
					})
				}
			}
		}
	}
	if len(unseen) > 0 {
		t.Errorf("the table lacks the rows %q of usualRows", unseen)
	}
}

func newestOf(copies []diskCopy) diskCopy { return copies[len(copies)-1] }

// expectKnownKinds fails if a data directory has a kind of file that fileKinds lacks.
func expectKnownKinds(t *testing.T, files diskCopy) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		standIn := name
		if dir, file := path.Split(name); strings.HasSuffix(dir, "-0/") {
			standIn = "orders-0/" + file
		}
		compacted := strings.Replace(standIn, "orders", "prices", 1)
		if !slices.ContainsFunc(fileKinds, func(k fileKind) bool { return k.matches(standIn) || k.matches(compacted) }) {
			t.Errorf("the data directory has %s: add its kind to fileKinds", name)
		}
	}
}

// survive runs one row of the table.
func (s *shop) survive(kind fileKind, damage fileDamage, o outage) {
	victim, others := s.Brokers[0], s.Brokers[1:]
	files, changed := s.workUntil(o).damaged(s.T, kind, damage)
	if !changed {
		s.T.Skip("the damage changes nothing in this run")
	}
	victim.Restore(virtual.Data, virtual.Files(files))
	s.Log.Reset()
	victim.Start(s.operator())
	if o.all {
		for _, b := range others {
			time.Sleep(5 * time.Second) // long enough to elect a leader, if the running brokers believe that they may
			b.WrapFS = func(below disk.FS) disk.FS { return slowStart{below, b} }
			b.Start(func(err error) bool { return forgetJoin(b, err) })
		}
	}
	s.Await("the brokers serve clients", s.allReady)
	s.reconnect()
	s.abortOpenTransaction()
	s.expectCommitted("after the start")
	s.write()

	s.lead(1)
	s.expectCommitted("when the damaged broker leads")

	// Without broker 2, the cluster needs the vote and the replicas of broker 1.
	others[0].Stop()
	s.reconnect()
	s.createTopic("last", nil, 1, 3)
	s.write()
	s.expectCommitted("after broker 2 has stopped")
	for _, b := range s.Brokers {
		if failures := diskCopy(b.Copy(virtual.Data)).below("failures/"); len(failures) > 0 {
			s.T.Errorf("actors of broker %d have panicked: %q", b.ID, slices.Sorted(maps.Keys(failures)))
		}
	}
}

// slowStart is a disk on which a starting broker needs a second for each partition. So broker 1 is the first one that may lead.
type slowStart struct {
	disk.FS

	broker *virtual.Broker
}

func (s slowStart) ReadDir(name string) ([]fs.DirEntry, error) {
	if s.broker.Node() == nil && strings.HasSuffix(name, "-0") {
		time.Sleep(time.Second)
	}
	return s.FS.ReadDir(name)
}

// operator returns a function that does what the error of broker 1 tells an operator to do. It follows only one error.
func (s *shop) operator() func(error) bool {
	b, done := s.Brokers[0], false
	return func(err error) bool {
		if done || err == nil || !strings.Contains(err.Error(), "empty director") || !strings.Contains(err.Error(), "--join") {
			return false
		}
		done = true
		b.Restore(virtual.Data, nil)
		b.Config.Join = []string{s.Brokers[1].Config.Cluster}
		return true
	}
}

// forgetJoin is what the operator does if the founder has lost everything, and has founded another cluster while this broker was
// stopped. This broker then refuses its --join address.
func forgetJoin(b *virtual.Broker, err error) bool {
	refused := b.Config.Join != nil && err != nil && strings.Contains(err.Error(), "correct --join")
	b.Config.Join = nil
	return refused
}
