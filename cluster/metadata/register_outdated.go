package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Before a broker process registers, it adds its incarnation to a list in each of its log directories. So a directory
// whose list lacks the registered incarnation is an older copy, and its replicas may lack committed records.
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

// outdated returns the directories that are older than the previous registration of the broker.
func (c RegisterBroker) outdated(img *Image, old *broker) (dirs []directory) {
	listsStarts := old.MetadataVersion >= versionShortReplicas
	// A recovery can lose the newest registrations. It also makes all replicas report their logs.
	sinceRecovery := old.Epoch>>epochIndexBits == uint64(img.recoveryEpoch)
	if !listsStarts || !sinceRecovery {
		return nil
	}
	for _, starts := range c.Starts {
		i := slices.IndexFunc(old.Directories, func(d Directory) bool { return d.ID == starts.Directory })
		if i >= 0 && !old.Directories[i].Offline && !slices.Contains(starts.Incarnations, old.Incarnation) {
			dirs = append(dirs, directory(i+1))
		}
	}
	return dirs
}

// outdatedReplicas returns the broker's replicas in outdated directories, in order.
func (c RegisterBroker) outdatedReplicas(img *Image, old *broker) (refs []PartitionRef) {
	dirs := c.outdated(img, old)
	if len(dirs) == 0 {
		return nil
	}
	for _, p := range img.hosted(c.ID) {
		if dir := p.dirs[slices.Index(p.replicas, c.ID)]; dir == 0 || slices.Contains(dirs, dir) {
			refs = append(refs, p.ref())
		}
	}
	return refs
}
