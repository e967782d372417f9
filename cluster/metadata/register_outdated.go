package metadata

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Before a broker process registers, it adds its incarnation to a list in each of its log directories. So a directory
// whose list lacks the incarnation that last registered it is an older copy, and its replicas may lack committed records.
//
// Kafka: a registration names the previous broker epoch, which the broker saves only at a clean stop.

// DirectoryStarts lists the newest incarnations that have started with a log directory.
type DirectoryStarts struct {
	Directory    DirectoryID
	Incarnations []wire.Incarnation
}

func (s *DirectoryStarts) fields(f *codec) {
	text(f, &s.Directory)
	list(f, &s.Incarnations, func(n *wire.Incarnation, f *codec) { number(f, n) })
}

// DiskHistory lets the controller tell the disks of a broker from their older copies. It is empty before versionDiskHistory.
type DiskHistory struct {
	LastStarts []wire.Incarnation // newest entry in the list of each of Registration.Directories; 0 if unknown
	Awaited    []AwaitedDisk      // sorted by partition; a wait that has ended stays until the next registration
}

// fieldsAfter writes or reads the last fields of a registration. An empty history is not written.
func (h *DiskHistory) fieldsAfter(f *codec, version *uint16, endpoints *[]wire.Endpoint) {
	if !f.includes(len(h.LastStarts)+len(h.Awaited) > 0) {
		f.versionAndEndpoints(version, endpoints)
		return
	}
	number(f, version)
	list(f, endpoints, endpoint)
	numbers(f, &h.LastStarts)
	list(f, &h.Awaited, (*AwaitedDisk).fields)
}

// startsOf returns the list of a directory, or nil if the broker has sent none.
func (c RegisterBroker) startsOf(id DirectoryID) []wire.Incarnation {
	for _, starts := range c.Starts {
		if starts.Directory == id {
			return starts.Incarnations
		}
	}
	return nil
}

// lastStart returns the incarnation that the list of a directory must have, or 0 if it is unknown.
func (img *Image) lastStart(b *broker, dir directory) wire.Incarnation {
	switch {
	case b.Epoch>>epochIndexBits != uint64(img.recoveryEpoch):
		return 0 // a recovery can lose the newest registrations; it also makes all replicas report their logs
	case int(dir) <= len(b.disks.LastStarts):
		return b.disks.LastStarts[dir-1]
	case b.MetadataVersion >= versionShortReplicas && !b.offline(dir):
		return b.Incarnation
	}
	return 0
}

// lastStarts returns DiskHistory.LastStarts of this registration. The previous registration is nil for a new broker.
func (c RegisterBroker) lastStarts(img *Image, old *broker) (last []wire.Incarnation) {
	if img.metadataVersion() < versionDiskHistory || len(c.Starts) == 0 {
		return nil
	}
	old = cmp.Or(old, &broker{})
	for i, dir := range registeredDirectories(old.Directories, c.Directories) {
		if starts := c.startsOf(dir.ID); len(starts) > 0 {
			last = append(last, starts[len(starts)-1])
		} else {
			last = append(last, img.lastStart(old, directory(i+1)))
		}
	}
	return last
}

// olderCopies returns the directories that are older than their last registration.
func (c RegisterBroker) olderCopies(img *Image, old *broker) (dirs []directory) {
	for i, dir := range old.Directories {
		starts, last := c.startsOf(dir.ID), img.lastStart(old, directory(i+1))
		if len(starts) > 0 && last != 0 && !slices.Contains(starts, last) {
			dirs = append(dirs, directory(i+1))
		}
	}
	return dirs
}
